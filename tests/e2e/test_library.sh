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
! nm -g --defined-only "$libdir/libshoal.a" | grep -E ' [A-Z] ' | grep -v ' shoal_' ||
    fail "the static library exports internal symbols"
! nm -D --undefined-only "$library" |
    grep -E ' (mdb_.*|_?exit|v?fork|posix_spawnp?|signal|sigaction|(__)?v?printf(_chk)?|puts|perror|stdout|stderr)(@|$)' ||
    fail "the library uses LMDB, prints, exits, forks or handles signals"
ok "the ABI is as listed, and the library keeps to itself"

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
    build static $(pkg-config --cflags shoal) "$libdir/libshoal.a" $(pkg-config --libs libsodium libuv libcbor libbsd)
}
expect 1 "the example without a node" "$work/shared"
swarm 1 --arcs 4
for program in shared static; do
    expect 0 "the $program example takes a lock, and stores and fetches a file" "$work/$program"
    [ "$(cat "$work/stdout")" = hello ] || fail "the example printed: $(cat "$work/stdout")"
done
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
