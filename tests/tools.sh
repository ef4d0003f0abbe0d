# shellcheck shell=bash
# Installs development tools into a cache that all of a user's clones share. Source this file.
# Each version has its own directory, so clones that need different versions do not interfere.

CRONLATCH_TEST_CACHE=$(realpath -m "${CRONLATCH_TEST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/cronlatch}")
export CRONLATCH_TEST_CACHE

# cached NAME COMMAND...: sets $tool_dir to the cache entry NAME, which COMMAND fills on first use.
cached() {
    tool_dir=$CRONLATCH_TEST_CACHE/$1
    shift
    mkdir -p "$CRONLATCH_TEST_CACHE"
    (
        flock 9
        if [ ! -e "$tool_dir/.complete" ]; then
            echo "installing $tool_dir"
            rm -rf "$tool_dir"
            mkdir "$tool_dir"
            "$@" </dev/null
            touch "$tool_dir/.complete"
        fi
    ) 9>"$tool_dir.lock" >&2
}

# cargo_tool NAME VERSION [OPTION]...: puts a crate's program on PATH. The options go to `cargo install`.
cargo_tool() {
    cached "$1-$2" install_crate "$1@$2" "${@:3}"
    PATH=$tool_dir/bin:$PATH
}

# The build is not optimised: these tools take minutes to compile and seconds to run.
install_crate() { CARGO_PROFILE_DEV_DEBUG=false cargo install --quiet --locked --debug --root "$tool_dir" "$@"; }

# python_tools REQUIREMENTS: sets $tool_dir to a virtual environment with exactly these packages.
python_tools() {
    local digest
    digest=$(python3 -c 'import sys; print(sys.base_prefix, sys.version)' | cat - "$1" | sha256sum)
    cached "python-${digest:0:12}" install_requirements "$1"
}

install_requirements() {
    python3 -m venv "$tool_dir"
    "$tool_dir/bin/python" -m pip --disable-pip-version-check install --quiet --no-deps --requirement "$1"
}

# node_tools PACKAGE@VERSION...: sets $tool_dir to a directory whose node_modules has these packages.
node_tools() {
    local digest
    digest=$(sha256sum <<<"$*")
    cached "node-${digest:0:12}" install_node_packages "$@"
}

install_node_packages() { npm install --prefix "$tool_dir" --no-save --no-audit --no-fund --ignore-scripts --loglevel=error "$@"; }

# debian_tool PACKAGE: puts a package's programs on PATH without installing it. Its libraries must be present.
debian_tool() {
    local digest
    digest=$(sha256sum </etc/os-release)
    cached "$1-${digest:0:12}" unpack_package "$1"
    PATH=$PATH:$tool_dir/usr/bin:$tool_dir/usr/sbin
}

unpack_package() {
    private_apt apt-get update
    unpack "$1"
}

# debian_tree NAME PACKAGE...: sets $tool_dir to a directory with these packages and the dependencies that this machine
# lacks. Installing them could start services, or upgrade and remove other packages.
debian_tree() {
    local name=$1 digest
    shift
    digest=$(cat /etc/os-release - <<<"$*" | sha256sum)
    cached "$name-${digest:0:12}" unpack_with_dependencies "$@"
}

unpack_with_dependencies() {
    local plan packages
    private_apt apt-get update
    plan=$(private_apt apt-get --simulate --no-install-recommends install "$@")
    # The third field of an upgrade is the installed version, in brackets.
    mapfile -t packages < <(awk '$1 == "Inst" && $3 !~ /^\[/ { print $2 }' <<<"$plan")
    unpack "$@" "${packages[@]}"
}

# debian_kernel: sets $tool_dir to a directory whose boot/ has Debian's kernel for x86-64 virtual machines.
debian_kernel() {
    local digest
    digest=$(sha256sum </etc/os-release)
    cached "kernel-${digest:0:12}" unpack_kernel
}

unpack_kernel() {
    local dependencies
    private_apt apt-get update
    dependencies=$(private_apt apt-cache depends linux-image-cloud-amd64)
    unpack "$(awk '$1 == "Depends:" { print $2; exit }' <<<"$dependencies")"
    rm -rf "${tool_dir:?}"/{lib,usr}
}

# The package lists are private, so this needs no root and does not depend on the age of the system's lists.
private_apt() {
    mkdir -p "$tool_dir/apt/lists/partial"
    "$1" -qq -o "Dir::State::Lists=$tool_dir/apt/lists" -o "Dir::Cache=$tool_dir/apt" -o "APT::Sandbox::User=$(id -un)" "${@:2}"
}

unpack() (
    cd "$tool_dir" || exit
    private_apt apt-get download "$@"
    for file in *.deb; do
        dpkg-deb --extract "$file" .
    done
    rm -r apt ./*.deb
)
