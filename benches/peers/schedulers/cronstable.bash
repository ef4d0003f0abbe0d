# shellcheck shell=bash
# Sourced by cronstable and cronstable-etcd. Without settings for them, cronstable sends no reports and announces nothing.

# start_cronstable READY_MESSAGE JOBS EXPRESSION: appends the jobs to cronstable.yaml and runs the daemon.
start_cronstable() {
    local ready_message=$1 jobs=$2 expression=$3 fields
    # An expression with seconds must also have a year.
    read -ra fields <<<"$expression"
    [ "${#fields[@]}" = 5 ] || expression+=" *"
    {
        echo "jobs:"
        seq --format "  - name: job-%.0f
    schedule: \"$expression\"
    command:
      - /mnt/stamp" "$jobs"
    } >>cronstable.yaml
    python3 -m cronstable --config cronstable.yaml 2>log &
    until grep -qs "$ready_message" log; do
        kill -0 $! || { cat log && exit 1; }
        sleep 0.1
    done
    touch ready
    wait
}
