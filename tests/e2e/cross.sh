#!/bin/sh
# cross.sh [BUILD] [ARCH...]: builds shoal for other processors (arm64, and s390x, which is big-endian), runs the unit
# tests there under qemu-user, and a swarm of all of them with this machine that puts and gets. By hand: it installs cross
# compilers and qemu-user by package name, fetches libraries of each processor into a folder of its own (not into this
# system), and takes ten minutes or more.
#
# BUILD is a tree of this machine with the program in it (build/dev). Everything else goes below BUILD/cross.
# SWARM_ONLY=1 leaves out the unit tests, and BUILD_TYPE=None the optimizer.
set -u
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
build=$(cd "${1:-$root/build/dev}" && pwd) || exit 1
[ $# -eq 0 ] || shift
[ $# -gt 0 ] || set -- arm64 s390x
jobs=${JOBS:-$(nproc)}
libraries='libc6-dev libsodium-dev libuv1-dev liblmdb-dev libisal-dev libc-ares-dev libcbor-dev libjansson-dev libbsd-dev libcurl4-openssl-dev libmicrohttpd-dev libssl-dev libexpat1-dev libzstd-dev libutf8proc-dev libfuse3-dev libarchive-dev libldns-dev libnghttp2-dev libprotobuf-c-dev libminiupnpc-dev libnatpmp-dev libcmocka-dev uthash-dev'

trouble() {
    echo "FAIL  $*"
    exit 1
}

triplet_of() { # ARCH
    case $1 in
    arm64) echo aarch64-linux-gnu ;;
    s390x) echo s390x-linux-gnu ;;
    *) trouble "no processor is called $1 here: arm64, s390x" ;;
    esac
}

qemu_of() { # ARCH
    case $1 in
    arm64) echo qemu-aarch64 ;;
    *) echo "qemu-$1" ;;
    esac
}

install_tools() {
    wanted=
    for arch; do
        command -v "$(triplet_of "$arch")-gcc" >/dev/null || wanted="$wanted gcc-$(triplet_of "$arch")"
        command -v "$(qemu_of "$arch")" >/dev/null || wanted="$wanted qemu-user"
    done
    # shellcheck disable=SC2086 # a list
    [ -z "$wanted" ] || apt-get install -y --no-install-recommends $wanted || trouble "cannot install$wanted"
}

# The libraries and what they need, as if on an empty system of that processor.
fetch_libraries() { # ARCH FOLDER
    [ ! -f "$2/complete" ] || return 0
    mkdir -p "$2/apt/lists/partial" "$2/apt/archives/partial" "$2/tree"
    : >"$2/apt/status"
    set -- "$1" "$2" -o "APT::Architecture=$1" -o "APT::Architectures=$1" -o "Dir::State=$2/apt" \
        -o "Dir::State::status=$2/apt/status" -o "Dir::Cache=$2/apt" -o "APT::Sandbox::User=root"
    arch=$1 folder=$2
    shift 2
    apt-get "$@" update >"$folder/apt.log" 2>&1 || trouble "no lists of packages for $arch: see $folder/apt.log"
    # shellcheck disable=SC2086 # a list
    apt-get "$@" install -y --no-install-recommends --download-only $libraries >>"$folder/apt.log" 2>&1 ||
        trouble "no libraries for $arch: see $folder/apt.log"
    for package in "$folder"/apt/archives/*.deb; do
        dpkg -x "$package" "$folder/tree" || trouble "cannot unpack $package"
    done
    # A link to an absolute path would lead out of the tree.
    find "$folder/tree" -type l | while read -r link; do
        to=$(readlink "$link")
        case $to in /*) ln -sfn "$folder/tree$to" "$link" ;; esac
    done
    : >"$folder/complete"
}

build_for() { # ARCH FOLDER
    triplet=$(triplet_of "$1")
    cat >"$2/toolchain.cmake" <<END
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR $1)
set(CMAKE_C_COMPILER $triplet-gcc)
set(CMAKE_SYSROOT $2/tree)
set(CMAKE_LIBRARY_ARCHITECTURE $triplet)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_CROSSCOMPILING_EMULATOR $(qemu_of "$1");-L;$2/tree)
END
    export PKG_CONFIG_LIBDIR="$2/tree/usr/lib/$triplet/pkgconfig:$2/tree/usr/share/pkgconfig"
    export PKG_CONFIG_SYSROOT_DIR="$2/tree"
    cmake -S "$root" -B "$2/build" -G Ninja --toolchain "$2/toolchain.cmake" -DCMAKE_BUILD_TYPE="${BUILD_TYPE:-RelWithDebInfo}" \
        >"$2/cmake.log" 2>&1 || trouble "cmake for $1: see $2/cmake.log"
    units=$(for source in "$root"/tests/unit/*/test_*.c; do basename "$source" .c; done)
    [ -z "${SWARM_ONLY:-}" ] || units=
    # shellcheck disable=SC2086 # a list
    cmake --build "$2/build" -j "$jobs" --target shoal shoal-portable $units >"$2/build.log" 2>&1 || {
        grep -E 'error|warning' "$2/build.log" | head
        trouble "the build for $1: see $2/build.log"
    }
    echo "ok    $1 builds without warnings"
}

# What measures time, or the processes of this machine, is not for an emulator; and it does not tell at which address a
# fault of the disk was met.
test_on() { # ARCH FOLDER
    ctest --test-dir "$2/build" -j "$jobs" -L unit -E 'test_uv_world|test_uv_fault|test_cli_bench|bench_' --timeout 600 --output-on-failure \
        >"$2/test.log" 2>&1 || {
        grep -E 'Failed|Timeout' "$2/test.log" | head -20
        trouble "unit tests on $1: see $2/test.log"
    }
    echo "ok    $1: $(sed -n 's/^\(100% tests passed.*\)$/\1/p' "$2/test.log")"
}

test_tarball() { # FOLDER
    rm -rf "$1/packed"
    cpack --config "$1/build/packaging/cpack.cmake" -G TGZ -B "$1/packed" || trouble "cannot pack the tarball"
    ARM64_TARBALL=$(echo "$1"/packed/*.tar.gz) SHOAL=$build/shoal sh "$here/test_slow_tarball.sh" || trouble "the tarball"
}

install_tools "$@" || exit 1
programs=$build/shoal
for arch; do
    folder=$build/cross/$arch
    fetch_libraries "$arch" "$folder"
    (build_for "$arch" "$folder") || exit 1
    [ -n "${SWARM_ONLY:-}" ] || test_on "$arch" "$folder"
    [ "$arch" != arm64 ] || test_tarball "$folder"
    printf '#!/bin/sh\nexec %s -L "%s/tree" "%s/build/shoal" "$@"\n' "$(qemu_of "$arch")" "$folder" "$folder" >"$folder/shoal"
    chmod +x "$folder/shoal"
    programs="$programs $folder/shoal"
done
export TOOLS="$build"
# shellcheck disable=SC2086 # a list
exec sh "$here/cross_swarm.sh" $programs
