#!/bin/sh
# macos_link.sh [NINJA-OPTION...]
# Compiles and links build/macos/shoal for macOS on arm64 with zig. The result only shows that the sources are complete:
# it is unoptimized, and its libraries are not Homebrew's. It needs the packages of the stage "windows".
set -eu
cd "$(dirname "$0")/.."
shared=$(sh cli/packaging/windows/libraries.sh) # Debian's sources, and the headers that all systems share
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/shoal/macos-2

describe() { # MODULE [LIBS]
    printf 'Name: %s\nDescription: for macOS\nVersion: %s\nLibs: %s\nCflags: -I%s\n' \
        "$1" "$(pkg-config --modversion "$1")" "${2:-}" "$prefix/include" >"$prefix/modules/$1.pc"
}

compile() { # MODULE FOLDER COMPILER-ARGUMENT...
    library=$prefix/lib/$1.dylib
    describe "$1" "$library"
    cd "$shared/src/$2"
    shift 2
    "$prefix/cc" -w -O0 -shared -o "$library" "$@"
}

install_tools() {
    rm -rf "$prefix"
    CONDA_OVERRIDE_OSX=13 micromamba create -y --no-deps -p "$prefix" --platform osx-arm64 -c conda-forge \
        libsodium zstd c-ares libexpat libcurl openssl
    python3 -m venv "$prefix/venv"
    "$prefix/venv/bin/pip" install --quiet --no-compile ziglang==0.17.1
    zig=$(echo "$prefix"/venv/lib/*/site-packages/ziglang/zig)
    printf '#!/bin/sh\nexec "%s" cc -target aarch64-macos.13.0 -fno-sanitize=undefined -g0 "$@"\n' "$zig" >"$prefix/cc"
    for tool in ar ranlib; do
        printf '#!/bin/sh\nexec "%s" %s "$@"\n' "$zig" "$tool" >"$prefix/$tool"
    done
    chmod +x "$prefix/cc" "$prefix/ar" "$prefix/ranlib"
}

install_libraries() (
    mkdir -p "$prefix/modules"
    cp -r "$shared/include" "$prefix"
    rm -r "$prefix/include/bsd"
    for module in libcrypto libcurl libmicrohttpd gnutls libarchive; do
        describe "$module"
    done
    for module in libsodium libzstd libcares; do
        describe "$module" "$prefix/lib/$module.dylib"
    done
    describe expat "$prefix/lib/libexpat.1.dylib"
    # zig has the header of the system's iconv, but not its list of symbols.
    cat >"$prefix/lib/libiconv.tbd" <<END
--- !tapi-tbd
tbd-version: 4
targets: [ arm64-macos ]
install-name: '/usr/lib/libiconv.2.dylib'
exports:
  - targets: [ arm64-macos ]
    symbols: [ _iconv, _iconv_close, _iconv_open ]
...
END
    compile libutf8proc utf8proc utf8proc.c
    compile libcbor libcbor/src/cbor -DEIGHT_BYTE_SIZE_T "-I$prefix/include" callbacks.c encoding.c streaming.c \
        internal/encoders.c internal/loaders.c
    compile jansson jansson -DHAVE_CONFIG_H -Iout/include -Iout/private_include "$shared"/src/jansson/src/*.c
    compile libisal libisal -Iinclude crc/crc_base.c crc/crc64_base.c crc/crc_base_aliases.c erasure_code/ec_base.c \
        erasure_code/ec_base_aliases.c
    set -- "$shared"/src/libuv1/src/*.c
    for name in async bsd-ifaddrs core darwin darwin-proctitle dl fs fsevents getaddrinfo getnameinfo kqueue loop loop-watcher \
        pipe poll process proctitle random-devurandom random-getentropy signal stream tcp thread tty udp; do
        set -- "$@" "src/unix/$name.c"
    done
    compile libuv libuv1 -Iinclude -Isrc "$@"
)

[ -x "$prefix/cc" ] || install_tools
[ -e "$prefix/lib/libuv.dylib" ] || install_libraries
PKG_CONFIG_LIBDIR=$prefix/modules cmake -G Ninja -B build/macos -DCMAKE_SYSTEM_NAME=Darwin -DCMAKE_SYSTEM_PROCESSOR=arm64 \
    "-DCMAKE_C_COMPILER=$prefix/cc" "-DCMAKE_AR=$prefix/ar" "-DCMAKE_RANLIB=$prefix/ranlib" -DCMAKE_INSTALL_NAME_TOOL=false \
    -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG=-O0 "-DCMAKE_EXE_LINKER_FLAGS=-L$prefix/lib" -DSHOAL_PARTS=ON \
    "-DUTHASH_HEADER=$prefix/include/uthash.h" "-DSHOAL_LMDB_SOURCE=$shared/src/lmdb/libraries/liblmdb"
cmake --build build/macos --target shoal -- "$@"
