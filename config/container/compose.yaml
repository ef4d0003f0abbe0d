# Two daemons that share a PostgreSQL database. Build the image as the Dockerfile shows, then run in this directory:
#
#   echo "POSTGRES_PASSWORD=$(openssl rand -hex 16)" >.env
#   docker compose up -d
#   docker compose exec cron-1 cronlatch runs

x-daemon: &daemon
  image: localhost/cronlatch
  environment:
    PGPASSWORD: ${POSTGRES_PASSWORD:?set a password for the database}
  depends_on:
    db:
      condition: service_healthy
  restart: unless-stopped
  # Longer than `drain` plus `kill_grace`, so that the daemon can finish or stop its jobs.
  stop_grace_period: 60s

services:
  cron-1:
    <<: *daemon
    hostname: cron-1
    volumes:
      - ./etc:/etc/cronlatch:ro
      - cron-1:/var/lib/cronlatch
  cron-2:
    <<: *daemon
    hostname: cron-2
    volumes:
      - ./etc:/etc/cronlatch:ro
      - cron-2:/var/lib/cronlatch
  db:
    image: docker.io/library/postgres:17
    environment:
      POSTGRES_USER: cronlatch
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?set a password for the database}
    healthcheck:
      # Over TCP, because the server that initializes a new database listens only on its socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=cronlatch]
      interval: 2s
      retries: 30
    restart: unless-stopped
    volumes:
      - db:/var/lib/postgresql/data

volumes:
  cron-1:
  cron-2:
  db:
