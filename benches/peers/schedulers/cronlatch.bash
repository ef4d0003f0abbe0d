# Sourced by both cronlatch-*: the daemon on a database, with all defaults. JOB_USER names the user of the jobs.

# start_cronlatch DATABASE JOBS EXPRESSION [http]
start_cronlatch() {
    {
        printf '[database]\nurl = "%s"\n' "$1"
        printf '[daemon]\nhost = "measured"\nstate_dir = "/mnt/state"\n'
        [ "${4:-}" != http ] || printf '[http]\nlisten = "127.0.0.1:8470"\ntoken_file = "/mnt/token"\n'
        printf '[defaults]\nuser = "%s"\n' "${JOB_USER:-root}"
        printf 'directory = "/"\nschedule = "%s"\ncommand = ["/mnt/stamp"]\n' "$3"
        seq --format '[jobs.job-%.0f]' "$2"
    } >cronlatch.toml
    install -m 600 /dev/stdin token <<<"write measured-by-benches-peers"
    local began=${EPOCHREALTIME/./}
    /mnt/cronlatch daemon --config cronlatch.toml 2>log &
    until grep -q '"daemon.started"' log; do
        kill -0 $! || { cat log && exit 1; }
        sleep 0.01
    done
    echo $(((${EPOCHREALTIME/./} - began) / 1000)) >started_in_ms
    touch ready
    wait
}
