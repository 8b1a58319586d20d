#!/bin/sh
# release_extras.sh wheel|zip|site: builds a part of a release on Debian 12, and installs the packages for that.
#   wheel  write the Python wheel for this architecture to $OUT (default: build/dist)
#   zip    write the Windows zip to $OUT; it needs micromamba
#   site   write the manual's site to build/site/html, with the help texts of the program in the tarball in $OUT
# shellcheck disable=SC2086 # $build_packages is a list
set -eu
out=$(realpath -m "${OUT:-$(dirname "$0")/../../build/dist}")
cd "$(dirname "$0")/../.."
# shellcheck source=cli/dependencies.sh
. cli/dependencies.sh

fail() {
    echo "release_extras.sh: $*" >&2
    exit 1
}

mkdir -p "$out"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
case ${1:-} in
wheel)
    install_packages $build_packages python3-venv ca-certificates
    python3 -m venv "$scratch/venv"
    PATH=$scratch/venv/bin:$PATH
    pip install auditwheel patchelf # The patchelf of Debian 12 is too old for auditwheel.
    pip wheel --no-deps -w "$scratch" ./cli/python
    auditwheel repair -w "$out" "$scratch"/shoal-*.whl
    ;;
zip)
    install_packages $build_packages gcc-mingw-w64-x86-64-posix nasm make dpkg-dev
    cmake --preset windows -DSHOAL_PARTS=ON
    cmake --build --preset windows
    cp build/windows/shoal-*.zip "$out"
    ;;
site)
    install_packages cmake mkdocs mkdocs-material python3-pymdownx
    tar -xzf "$out"/shoal-*-linux-"$(uname -m)".tar.gz -C "$scratch" --strip-components 1
    sh cli/site/build.sh "$scratch/bin/shoal" build/site
    ;;
*) fail "name a part: wheel, zip or site" ;;
esac
