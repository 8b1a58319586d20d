# Installs what the stages of run.sh need, or names it on a system without apt. The caller defines `fail MESSAGE`.
# shellcheck shell=sh
# shellcheck source=cli/dependencies.sh
. cli/dependencies.sh

check_packages='libcmocka-dev jq curl python3 openssl xz-utils zstd rsync attr acl iproute2 bind9-dnsutils tzdata'
check_programs='jq curl python3 openssl xz zstd rsync getfattr setfacl ip dig flock'
test_packages='ccache binutils g++ git python3-venv btrfs-progs e2fsprogs ca-certificates python3-cbor2 dnsmasq-base lmdb-utils
    zsh fish mandoc bubblewrap strace logrotate'
slow_packages='nftables conntrack faketime spin python3-prometheus-client debootstrap systemd-container procps dpkg-dev file
    rclone restic fuse3 gocryptfs libaio-dev chromium musl-dev busybox-static exfat-fuse exfatprogs ntfs-3g mergerfs
    mkdocs mkdocs-material python3-pymdownx libfuse2 clang golang-go golang-etcd-server-dev vim nano'

packages_of() { # STAGE
    echo "$build_packages $check_packages"
    case $1 in
    check) [ -z "${STRICT:-}" ] || echo ccache ;; # Later stages reuse these objects.
    dev | tsan | core) echo "$test_packages" ;;
    http) echo python3-venv ca-certificates faketime ;;
    distributions) echo debootstrap debian-archive-keyring git ca-certificates ;;
    windows) echo ccache gcc-mingw-w64-x86-64-posix nasm make dpkg-dev wine wine64 ;;
    coverage) echo "$test_packages" gcovr ;;
    fuzz) echo ccache clang llvm ;;
    tidy) echo clang git python3-venv ;;
    release) ;;
    *)
        echo "$test_packages $slow_packages"
        # Other builds of Node.js include npm, and conflict with Debian's package of it.
        has_program npm || echo npm
        ;;
    esac
}

# Prints those of the packages that this distribution has.
offered() { # PACKAGE...
    for package; do
        if is_installed "$package" || apt-get install --simulate "$package" >/dev/null 2>&1; then
            echo "$package"
        fi
    done
}

# These depend on apt's lists. Where the linters are missing, tests/lint/common.sh takes them from PyPI.
varying_packages_of() { # STAGE
    case $1 in
    check | tsan | core | http | distributions | windows | coverage | release) ;;
    dev) offered clang-format-14 ;;
    tidy) offered clang-tidy-14 ;;
    fuzz) offered "libclang-rt-$(clang -dumpversion | cut -d . -f 1)-dev" ;;
    *)
        offered clang-format-14 clang-tidy-14 shellcheck
        # A test unpacks HAProxy, because its package would start a server.
        apt-cache depends haproxy | sed -n 's/^ *Depends: \(lib.*\)/\1/p'
        ;;
    esac
}

# shellcheck disable=SC2046,SC2086 # lists of words
install_for() { # STAGE...
    install_packages $(for name; do packages_of "$name"; done | tr -s ' ' '\n' | sort -u)
    need_programs $build_programs $check_programs
    has_apt || return 0
    install_packages $(for name; do varying_packages_of "$name"; done | sort -u)
}

# Debian 12's jq needs eight times as long to start, which was a sixth of the CPU time of the end-to-end tests.
use_recent_jq() {
    prefix=$PWD/build/downloads/jq-1.8
    [ -d "$prefix/bin" ] || micromamba create -q -y -p "$prefix" -c conda-forge jq=1.8 >/dev/null ||
        fail "cannot install jq from conda-forge"
    PATH=$prefix/bin:$PATH
}

# A fresh chroot lacks /proc, which the tests read, and the name localhost. What is mounted is taken away again.
furnish_chroot() {
    if [ ! -e /etc/hosts ]; then
        need_root "/etc/hosts is missing (the tests need the name localhost)"
        echo "== writing /etc/hosts"
        printf '127.0.0.1 localhost\n::1 localhost\n' | as_root tee /etc/hosts >/dev/null ||
            fail "cannot write /etc/hosts"
    fi
    if [ ! -r /proc/self/maps ]; then
        need_root "/proc is not mounted"
        echo "== mounting /proc"
        as_root mount -t proc proc /proc || fail "the tests need /proc: mount -t proc proc /proc"
        trap 'as_root umount /proc' EXIT
        trap 'exit 129' HUP
        trap 'exit 130' INT
        trap 'exit 143' TERM
    fi
}
