#!/bin/sh
# Installs the libraries of shoal.exe from conda-forge's DLLs and Debian's sources into a cache, and prints its path.
# A step that has finished is not repeated. The exit status is 77 if a package cannot be downloaded.
set -eu
prefix=${XDG_CACHE_HOME:-$HOME/.cache}/shoal/windows-1 # Raise the number after a change of any step.
host=x86_64-w64-mingw32
cc="$host-gcc-posix -specs=$prefix/ucrt.specs"
conda=$prefix/conda/Library

unavailable() { # REASON
    echo "skipped: $*"
    exit 77
}

describe() { # MODULE VERSION LIBS [CFLAGS]
    printf 'Name: %s\nDescription: for shoal.exe\nVersion: %s\nLibs: -L%s %s\nCflags: -I%s -I%s %s\n' \
        "$1" "$2" "$prefix/lib" "$3" "$prefix/include" "$conda/include" "${4:-}" >"$prefix/lib/pkgconfig/$1.pc"
}

# Debian's compiler defaults to msvcrt.dll. The Universal CRT has C99 and UTF-8, and conda-forge's DLLs use it.
step_runtime() {
    "$host-gcc-posix" -dumpspecs |
        sed -e 's/-lmsvcrt/-lucrt/g' -e '/^\*cpp:$/{n;s/^/-D_UCRT -D__MSVCRT_VERSION__=0xE00 /;}' >ucrt.specs
    cp /usr/share/doc/mingw-w64-common/copyright licenses/mingw-w64.txt
}

# Later versions of libcurl also need ICU, which is larger than all the rest.
step_dlls() {
    command -v micromamba >/dev/null || unavailable "micromamba is not installed; it downloads conda-forge's DLLs"
    rm -rf conda packages
    CONDA_OVERRIDE_WIN=10 CONDA_PKGS_DIRS=$prefix/packages micromamba create -y -p "$prefix/conda" --platform win-64 \
        -c conda-forge libsodium libexpat libiconv pcre2 'openssl=3' 'libcurl<8.19' ||
        unavailable "conda-forge's DLLs cannot be downloaded"
    for package in libsodium libexpat libiconv pcre2 openssl libcurl libssh2 libzlib vc14_runtime; do
        cp -rT "$(find packages -path "*/$package-[0-9]*/info/licenses")" "licenses/$package"
    done
    describe libsodium 1 "$conda/bin/libsodium.dll"
    describe expat 2 "$conda/bin/libexpat.dll"
    describe iconv 1 "$conda/bin/iconv.dll"
    describe libpcre2-posix 10 "$conda/bin/pcre2-posix.dll"
    describe libcrypto 3 ''
    describe libcurl 8 ''
}

# These headers are the same on every system. The zip has neither GnuTLS nor libarchive, which are loaded on demand.
step_headers() {
    mkdir -p include/bsd/sys
    (cd /usr/include && cp -r uthash.h utlist.h expat.h expat_external.h archive.h archive_entry.h gnutls "$prefix/include")
    sed 's/^#include .*cdefs\.h>/#define __containerof(p, T, member) ((T *)((char *)(p) - __builtin_offsetof(T, member)))/' \
        /usr/include/bsd/sys/queue.h >include/bsd/sys/queue.h
    for package in uthash-dev libbsd-dev libjs-chart.js; do
        cp "/usr/share/doc/$package/copyright" "licenses/${package%-dev}.txt"
    done
    for module in libbsd gnutls libarchive; do
        describe "$module" "$(env -u PKG_CONFIG_LIBDIR pkg-config --modversion "$module")" ''
    done
}

# Runs apt with lists of its own, so that the system needs no deb-src line.
source_apt() {
    apt-get -q -o "Dir::Etc::SourceList=$prefix/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null \
        -o "Dir::State::Lists=$prefix/apt/lists" -o "Dir::Cache=$prefix/apt" "$@"
}

step_lists() {
    mkdir -p apt/lists/partial
    # shellcheck disable=SC2016 # apt expands these
    apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) main' 'Label: Debian' | sort -u >apt/sources.list
    [ -s apt/sources.list ] || unavailable "apt has no lists of Debian; run apt-get update"
    source_apt update --error-on=any || unavailable "Debian's lists of sources cannot be downloaded"
}

# Unpacks a source package, enters it, and sets $version.
enter_source() { # PACKAGE
    cd src
    rm -rf "$1" "$1"_*
    source_apt source --download-only --only-source "$1" || unavailable "the source of $1 cannot be downloaded"
    dpkg-source -x "$1"_*.dsc "$1"
    cd "$1"
    version=$(dpkg-parsechangelog -S Version | sed 's/-.*//')
    cp debian/copyright "$prefix/licenses/$1.txt"
}

compile_archive() { # NAME COMPILER-ARGUMENT...
    archive=$prefix/lib/lib$1.a
    shift
    $cc -O2 -c "$@"
    "$host-ar" rcs "$archive" ./*.o
}

cmake_install() { # OPTION...
    CC=$cc cmake -G Ninja -B out -DCMAKE_SYSTEM_NAME=Windows -DCMAKE_BUILD_TYPE=Release "-DCMAKE_INSTALL_PREFIX=$prefix" "$@"
    cmake --build out --target install
}

step_libuv() {
    enter_source libuv1
    compile_archive uv -fno-strict-aliasing -DWIN32_LEAN_AND_MEAN -D_WIN32_WINNT=0x0A00 -Iinclude -Isrc src/*.c src/win/*.c
    cp -r include "$prefix"
    describe libuv "$version" '-luv -lws2_32 -liphlpapi -luserenv -lpsapi -ldbghelp -lole32'
}

# The build patches and compiles this source itself.
step_lmdb() {
    enter_source lmdb
    describe lmdb "$version" '' "-I$PWD/libraries/liblmdb"
}

step_isal() {
    enter_source libisal
    make -f Makefile.unx arch=mingw host_cpu=x86_64 AS=nasm CC="$cc" DEBUG= units='crc erasure_code' lib
    cp bin/isa-l.a "$prefix/lib/libisal.a"
    cp -rT include "$prefix/include/isa-l"
    describe libisal "$version" -lisal
}

# Shoal uses only the streaming API. CMake generates two of its headers.
step_cbor() {
    enter_source libcbor
    sed -i 's/^project(libcbor)/project(libcbor C)/' CMakeLists.txt # It needs no C++ compiler.
    CC=$cc cmake -G Ninja -B out -DCMAKE_SYSTEM_NAME=Windows -DWITH_EXAMPLES=OFF
    mkdir -p "$prefix/include/cbor"
    cp src/cbor/*.h out/cbor/configuration.h out/src/cbor/cbor_export.h "$prefix/include/cbor"
    cd src/cbor
    compile_archive cbor -DEIGHT_BYTE_SIZE_T "-I$prefix/include" callbacks.c encoding.c streaming.c internal/encoders.c internal/loaders.c
    describe libcbor "$version" -lcbor
}

step_jansson() {
    enter_source jansson
    cmake_install -DJANSSON_BUILD_DOCS=OFF -DJANSSON_EXAMPLES=OFF -DJANSSON_WITHOUT_TESTS=ON
}

step_utf8proc() {
    enter_source utf8proc
    sed -i '1i #define UTF8PROC_STATIC' utf8proc.h
    compile_archive utf8proc utf8proc.c
    cp utf8proc.h "$prefix/include"
    describe libutf8proc "$version" -lutf8proc
}

# Other versions compress to other bytes, so the seeds' hashes would differ from Linux's.
step_zstd() {
    enter_source libzstd
    compile_archive zstd -DZSTD_DISABLE_ASM lib/common/*.c lib/compress/*.c lib/decompress/*.c
    cp lib/zstd.h lib/zstd_errors.h "$prefix/include"
    describe libzstd "$version" -lzstd
}

step_microhttpd() {
    enter_source libmicrohttpd
    # libtool drops compiler options that it does not know, so the DLL is linked here.
    ./configure --host="$host" CC="$cc" CFLAGS=-O2 --disable-shared --disable-https --disable-curl \
        --disable-doc --disable-examples --disable-bauth --disable-dauth --disable-httpupgrade
    make -C src/microhttpd libmicrohttpd.la
    $cc -shared -static -o "$prefix/bin/libmicrohttpd-12.dll" src/microhttpd/libmicrohttpd_la-*.o -lws2_32 -lpthread
    cp src/include/microhttpd.h "$prefix/include"
    cp COPYING "$prefix/licenses/libmicrohttpd-LGPL.txt"
    describe libmicrohttpd "$version" ''
}

step_cmocka() {
    enter_source cmocka
    rm "$prefix/licenses/cmocka.txt" # only the tests link it
    compile_archive cmocka -Iinclude -DHAVE_SIGNAL_H -DHAVE_INTTYPES_H -DHAVE_MALLOC_H -DHAVE_SNPRINTF -DHAVE_VSNPRINTF src/cmocka.c
    cp include/cmocka.h "$prefix/include"
    describe cmocka "$version" -lcmocka
}

mkdir -p "$prefix"
cd "$prefix"
mkdir -p bin include lib/pkgconfig licenses src finished
exec 9>lock
flock 9
for step in runtime dlls headers lists lmdb libuv utf8proc cbor jansson isal zstd cmocka microhttpd; do
    [ ! -e "finished/$step" ] || continue
    echo "== $step"
    ("step_$step")
    : >"finished/$step"
done >&2
echo "$prefix"
