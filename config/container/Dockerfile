# An image with cronlatch, on which to add the programs of your jobs. The build context is a directory with one tarball:
#
#   docker build -t localhost/cronlatch -f config/container/Dockerfile target/dist
ARG BASE=docker.io/library/debian:13-slim

FROM $BASE AS unpacked
ADD cronlatch-*-linux-*.tar.gz /unpacked/
RUN mv /unpacked/cronlatch-*/usr /cronlatch

FROM $BASE
# The certificates verify the servers of webhooks and pings.
RUN [ -e /etc/ssl/certs/ca-certificates.crt ] || { \
        apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -r /var/lib/apt/lists/*; }
RUN useradd --uid 1000 --user-group --home-dir /var/lib/cronlatch cronlatch && \
    install -d -m 750 -o cronlatch -g cronlatch /var/lib/cronlatch
COPY --from=unpacked /cronlatch/bin/cronlatch /usr/bin/
COPY --from=unpacked /cronlatch/share/doc/cronlatch/LICENSE-* /usr/share/doc/cronlatch/
USER 1000
ENTRYPOINT ["cronlatch"]
CMD ["daemon"]
