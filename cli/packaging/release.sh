#!/bin/sh
# release.sh [OPTION...]: builds the Debian packages, the tarball and the container image for each architecture in
# $ARCHS (default: amd64 arm64), and writes them and their checksums to $OUT (default: build/dist).
# It needs buildah, which gets the options. For example: --build-arg CMAKE_OPTIONS=-DSHOAL_MAINTAINER=ADDRESS
set -eu
out=$(realpath -m "${OUT:-$(dirname "$0")/../../build/dist}")
cd "$(dirname "$0")/../.."
command -v buildah >/dev/null || {
    echo "release.sh: buildah is missing; install it with 'sudo apt install buildah'" >&2
    exit 1
}
version=$(sed -nE 's/^#define SHOAL_VERSION_(MAJOR|MINOR|PATCH) //p' cli/lib/shoal_core.h | paste -sd .)
commit=$(git describe --always --dirty --abbrev=12 --exclude='*' 2>/dev/null) || commit=unknown
builder=linux/$(buildah info --format '{{.host.arch}}') # buildah 1.28 does not set BUILDPLATFORM

# The OCI format has no HEALTHCHECK. The layers let the second build of an architecture reuse the first.
build() {
    buildah build --file cli/packaging/Dockerfile --format docker --layers --platform "linux/$arch" \
        --build-arg BUILDPLATFORM="$builder" --build-arg SHOAL_COMMIT="$commit" "$@" .
}

mkdir -p "$out"
for arch in ${ARCHS:-amd64 arm64}; do
    image=$out/shoal-$version-image-$arch.tar
    build "$@" --target packages --output "type=local,dest=$out"
    build "$@" --tag "localhost/shoal:$version-$arch"
    rm -f "$image"
    buildah push "localhost/shoal:$version-$arch" "docker-archive:$image:shoal:latest"
done
cd "$out"
sha256sum -- *.deb *.tar.gz *.tar | tee SHA256SUMS
