# shellcheck shell=bash
# Runs a Debian system with systemd in a container, for the tests of the packages. Source this file as root, in the
# top directory of the repository, and set $subject to what the following checks are about.

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
# shellcheck disable=SC2034  # The tests use it.
package=$(ls "$target"/dist/cronlatch_"$version"-*.deb 2>/dev/null) || {
    echo "$0: there is no package: run .ci/package first" >&2
    exit 1
}
work=$target/debians
root=$work/root
groups=$(awk '$9 == "cgroup2" || $0 ~ /name=systemd/ { print $5 }' /proc/self/mountinfo)
name=cronlatch-package-$$
subject='' outside='' passed=0

tests/install systemd
mkdir -p "$work"

# create_system SUITE PACKAGE...: replaces $root with a clean system that also has these packages.
create_system() {
    local base
    base=$(tests/package-base "$1" systemd systemd-sysv dbus procps "${@:2}")
    rm -rf "$root"
    mkdir "$root"
    tar -C "$root" -xf "$base"
    echo web-1 >"$root/etc/hostname"
}

# boot [OPTION]...: the options go to systemd-nspawn. The container has its own cgroups and PID namespace, and ends with
# the process $outside.
boot() {
    local group at=$SECONDS
    (
        for group in $groups; do
            mkdir -p "$group/$name"
            echo 0 >"$group/$name/cgroup.procs"
        done
        SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 exec unshare --pid --fork --kill-child=KILL --mount-proc \
            systemd-nspawn --quiet --boot --register=no --keep-unit --link-journal=no --resolv-conf=off \
            --console=pipe --directory="$root" --machine="$name" --hostname=web-1 "$@"
    ) </dev/null >"$work/console" 2>&1 &
    outside=$!
    until [[ $(inside systemctl is-system-running 2>/dev/null) =~ running|degraded ]]; do
        [ $((SECONDS - at)) -lt 60 ] || {
            tail -n 20 "$work/console" >&2
            return 1
        }
        sleep 0.1
    done
}

inside() {
    local nspawn init
    if ! { nspawn=$(pgrep -P "$outside") && init=$(pgrep -P "$nspawn"); }; then
        echo 'the container is not running' >&2
        return 1
    fi
    nsenter -t "$init" -m -u -i -n -p -C -- "$@"
}

halt() {
    local group at=$SECONDS
    [ -z "$outside" ] || { kill -KILL "$outside" && wait "$outside"; } 2>/dev/null || true
    outside=
    # The container's processes take a moment to exit.
    for group in $groups; do
        while [ -d "$group/$name" ] && [ $((SECONDS - at)) -lt 30 ]; do
            find "$group/$name" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.1
        done
    done
}
trap halt EXIT

# expect WHAT COMMAND...: the command succeeds within 30 seconds.
expect() {
    local what=$1 at=$SECONDS
    shift
    until "$@" >"$work/output" 2>&1; do
        [ $((SECONDS - at)) -lt 30 ] || {
            printf 'FAILED: %s: %s: %s\n' "$subject" "$what" "$*" >&2
            cat "$work/output" >&2
            inside journalctl -u 'cronlatch*' -n 30 >&2 || true
            exit 1
        }
        sleep 0.2
    done
    printf 'ok: %s: %s\n' "$subject" "$what"
    passed=$((passed + 1))
}

has_run_in_state() { inside cronlatch runs "$1" --json | grep -q "\"state\": *\"$2\""; }

# pid_is PID [UNIT]
pid_is() { [ "$(inside systemctl show --value -p MainPID "${2:-cronlatch}")" = "$1" ]; }
