#!/bin/sh
# libshoal as it is installed: its ABI, its dependencies, the man page's example, and uses that no command makes.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

top=$e2e/../..
prefix=$work/prefix
for component in library development; do
    cmake --install "$TOOLS" --prefix "$prefix" --component "$component" >"$work/install" 2>&1 || fail "cmake --install"
done
library=$(find "$prefix" -name libshoal.so)
libdir=$(dirname "$library")
export PKG_CONFIG_PATH="$libdir/pkgconfig" SHOAL_DATA="$work/1"

listing=$top/tests/compat/libshoal.abi
cat "$prefix"/include/shoal*.h >"$work/headers"
python3 "$top/tests/compat/libshoal_abi.py" "$work/headers" "$library" >"$work/abi" || fail "listing the ABI"
! grep ' IS NOT ' "$work/abi" || fail "the header and the exported symbols differ"
[ -z "${SHOAL_WRITE_DOCS:-}" ] || cp "$work/abi" "$listing"
diff "$listing" "$work/abi" ||
    fail "the ABI differs from libshoal.abi; record additions with SHOAL_WRITE_DOCS=1, and never change a released line"
cut -d ' ' -f 2- "$top/tests/compat/released/symbols.txt" >"$work/released" || fail "reading the released ABI"
# These two macros have kept their values, but are now spelled so that C++ accepts them.
! grep -vxFf "$work/abi" "$work/released" | grep -vE '^constant SHOAL_(BUCKET_DEFAULTS|VERSION_NULL) ' ||
    fail "these lines of a released ABI have changed"
! nm -g --defined-only "$libdir/libshoal.a" | grep -E ' [A-Z] ' | grep -v ' shoal_' ||
    fail "the static library exports internal symbols"
! nm -D --undefined-only "$library" |
    grep -E ' (mdb_.*|_?exit|v?fork|posix_spawnp?|signal|sigaction|(__)?v?printf(_chk)?|puts|perror|stdout|stderr)(@|$)' ||
    fail "the library uses LMDB, prints, exits, forks or handles signals"
ok "the ABI is as listed, and the library keeps to itself"

cat "$work/headers" >"$work/growth.c"
python3 -B "$top/tests/compat/libshoal_options.py" "$work/headers" "$top"/tests/compat/*/options_sizes.txt \
    >>"$work/growth.c" || fail "listing the options structs"
expect 0 "new members of options begin after the released sizes" cc -fsyntax-only -I"$prefix/include" "$work/growth.c"
for header in "$prefix"/include/shoal*.h; do
    g++ -std=c++11 -Wall -Wextra -Wpedantic -Werror -fsyntax-only -xc++ "$header" || fail "${header##*/} alone in C++11"
done

build() { # PROGRAM FLAG...
    local program="$1"
    shift
    [ -z "${SANITIZE:-}" ] || set -- "-fsanitize=$SANITIZE" "$@"
    cc -std=c11 -Wall -Wextra -Wpedantic -Werror -o "$work/$program" \
        "$top/cli/lib/export/example.c" "$@" || fail "the example does not build: $program"
}
# shellcheck disable=SC2046 # lists of flags
{
    build shared $(pkg-config --cflags --libs shoal) -Wl,-rpath,"$libdir"
    build static $(pkg-config --cflags shoal) "$libdir/libshoal.a" $(pkg-config --libs libsodium libuv libcbor libbsd libutf8proc)
    g++ -std=c++20 -Wall -Wextra -Wpedantic -Werror ${SANITIZE:+"-fsanitize=$SANITIZE"} -o "$work/cxx" \
        "$e2e/library_cxx.cpp" $(pkg-config --cflags --libs shoal) -Wl,-rpath,"$libdir" || fail "building a C++ program"
}
expect 1 "the example without a node" "$work/shared"
swarm 1 --arcs 4
for program in shared static; do
    expect 0 "the $program example takes a lock, and stores and fetches a file" "$work/$program"
    [ "$(cat "$work/stdout")" = hello ] || fail "the example printed: $(cat "$work/stdout")"
done
expect 0 "a C++ program passes options" "$work/cxx"
release=$(pkg-config --modversion shoal)
[ "$(cat "$work/stdout")" = "$release $release" ] || fail "the versions differ from $release: $(cat "$work/stdout")"
expect 0 "threads, event loops, stalled transfers, bad arguments and a failing node" \
    timeout 120 "$TOOLS/library_checks" "$work/1" "$(pid_of 1)"
kill_nodes 1
start 1
await_healthy 1 1

[ -z "${SANITIZE:-}" ] || exit 0 # the sanitizers bring their own allocator
# A failure after the lock was taken may leave it to expire, so each run removes it.
preload=$TOOLS/libfail_malloc.so
FAIL_MALLOC_COUNT=$work/count LD_PRELOAD=$preload "$work/shared" >/dev/null || fail "counting the allocations"
for number in $(seq "$(cat "$work/count")"); do
    run env FAIL_MALLOC="$number" LD_PRELOAD="$preload" "$work/shared"
    [ "$status" -le 1 ] || fail "allocation $number failed, and the example ended with status $status"
    shoal 1 kv rm lock/report --prefix line/ >/dev/null 2>&1
done
ok "each of $(cat "$work/count") allocations may fail without a crash"
