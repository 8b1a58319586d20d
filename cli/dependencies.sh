# Installs or names what a build needs. cli/quickstart.sh and tests/run.sh source it, and define `fail MESSAGE`.
# Without apt, CMake names the missing libraries.
# shellcheck shell=sh
# shellcheck disable=SC2034 # for those scripts
build_packages='gcc libc6-dev cmake ninja-build pkg-config libsodium-dev libuv1-dev liblmdb-dev libisal-dev libc-ares-dev
    libcbor-dev libjansson-dev libbsd-dev libssl-dev libzstd-dev libutf8proc-dev uthash-dev
    libcurl4-openssl-dev libmicrohttpd-dev libgnutls28-dev libexpat1-dev libfuse3-dev libarchive-dev libjs-chart.js
    libldns-dev libnghttp2-dev libprotobuf-c-dev protobuf-c-compiler libminiupnpc-dev libnatpmp-dev'
build_programs='cmake ninja pkg-config awk'
[ -n "${CC:-}" ] || build_programs="cc $build_programs"

has_program() {
    command -v "$1" >/dev/null 2>&1
}

has_apt() {
    has_program apt-get && has_program dpkg-query
}

need_programs() { # PROGRAM...
    missing=
    for program; do
        has_program "$program" || missing="$missing $program"
    done
    [ -z "$missing" ] || fail "install these missing programs:$missing"
}

need_root() { # REASON
    [ "$(id -u)" -eq 0 ] || has_program sudo || fail "$1; run as root or install sudo"
}

as_root() {
    if [ "$(id -u)" -eq 0 ]; then
        "$@"
    else
        sudo "$@"
    fi
}

is_installed() { # PACKAGE
    dpkg-query -W -f '${db:Status-Status}\n' "$1" 2>/dev/null | grep -qx installed
}

apt_install() { # PACKAGE...
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends -o Dpkg::Use-Pty=0 "$@"
}

install_packages() { # PACKAGE...
    has_apt || return 0
    missing=
    for package; do
        is_installed "$package" || missing="$missing $package"
    done
    [ -n "$missing" ] || return 0
    need_root "these packages are missing:$missing"
    echo "Installing missing packages:$missing"
    # The package lists of a bare system are empty or old; one that can install is not made to update.
    # shellcheck disable=SC2086 # a list of words
    output=$({ apt_install $missing || { as_root apt-get update -q && apt_install $missing; }; } 2>&1) && return 0
    printf '%s\n' "$output" | tail -n 20 >&2
    fail "apt-get could not install:$missing"
}
