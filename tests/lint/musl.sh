#!/bin/sh
# musl.sh ROOT BUILD: the product compiles with the headers of musl.
set -eu
build=$(cd "$2" && pwd)
cd "$1"
triplet=$(gcc -print-multiarch)
musl=/usr/include/${triplet%-gnu}-musl
[ -d "$musl" ] || {
    echo 'skip: musl-dev is not installed'
    exit 77
}

# The headers of the other libraries share their directories with those of glibc, which must not be found.
headers=$(mktemp -d)
trap 'rm -rf "$headers"' EXIT
dpkg-query --listfiles "libc6-dev:$(dpkg --print-architecture)" >"$headers/glibc"
for directory in /usr/include "/usr/include/$triplet"; do
    mkdir "$headers/${directory##*/}"
    printf '%s\n' "$directory"/* | grep -vxFf "$headers/glibc" | xargs ln -s -t "$headers/${directory##*/}"
done

find crypto dht node cli -name '*.c' ! -path 'cli/packaging/*' ! -path 'node/system/windows/*' ! -path 'node/system/macos/*' | sort |
    xargs gcc -fsyntax-only -std=c17 -Wall -Werror -D_GNU_SOURCE -DSHOAL_VERSION='""' -I. -Icli/lib -I"$build/generated" -nostdinc \
        -isystem "$musl" -isystem "$(gcc -print-file-name=include)" -isystem "$headers/include" \
        -isystem "$headers/$triplet" -isystem /usr/include/fuse3
