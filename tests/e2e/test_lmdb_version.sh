#!/bin/sh
# An LMDB whose page format the page checker does not know is refused when configuring, and when starting.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1

configure() { # VERSION
    cmake -Don_linux=ON -DLMDB_VERSION="$1" -P "$e2e/../../node/store/lmdb.cmake"
}

with_lmdb_one() { # ARGUMENT...
    ASAN_OPTIONS="$ASAN_OPTIONS:verify_asan_link_order=0" LD_PRELOAD="$TOOLS/liblmdb_one.so" "$SHOAL" "$@"
}

fingerprint() {
    find 1 -printf '%p %s %T@ %C@\n' | sort | cksum
}

expect 0 "LMDB 0.9 is accepted when configuring" configure 0.9.33
expect 1 "a snapshot of LMDB 1.0 is not" configure 0.9.90
expect 1 "nor is LMDB 1.0" configure 1.0.0
grep -q 'LMDB 1.0.0 is not supported' stderr || fail "the version is not named"

refused 1 "LMDB library has version 1.0.0" "init" with_lmdb_one init -d 1
[ ! -e 1 ] || fail "init made a directory"
shoal 1 init --arcs 4 >/dev/null || fail "cannot create a swarm"
before=$(fingerprint)
refused 1 "LMDB library has version 1.0.0" "node" with_lmdb_one node -d 1 --listen 127.0.0.1:0
refused 1 "LMDB library has version 1.0.0" "rescue" with_lmdb_one rescue -d 1
[ "$(fingerprint)" = "$before" ] || fail "the directory was changed"
