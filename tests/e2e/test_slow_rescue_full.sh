#!/bin/sh
# A rescue in place ends although the only survivor is full, and removals then free space again (I21).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

status_has() { # TEXT
    shoal 1 status >"$work/status.log" 2>&1
    grep -qF -- "$1" "$work/status.log"
}

fill() { # BUCKET SIZE
    local i
    for i in $(seq 2000); do
        random_file "$work/file" "$2"
        put 1 "$work/file" "$1/$i" >"$work/put.log" 2>&1 || return 0
    done
    fail "the disks do not fill"
}

swarm 3 --arcs 4 --capacity 32MiB
random_file "$work/kept" 2200000
put 1 "$work/kept" docs/kept >/dev/null || fail "cannot store"
fill large 1000000
fill small 30000
kill_nodes 2 3

wait_for 60 "the advice" status_has "run 'shoal abandon'"
expect 0 "the rescue" settled shoal 1 abandon --yes 2 3
wait_for 120 "the end of the rescue" grep -q 'the rescue is complete' "$work/1.log"
must_be_same 1 docs/kept "$work/kept"
expect 0 "a removal" shoal 1 rm -r --now large/
random_file "$work/new" 2200000
wait_for 120 "space for a new file" put 1 "$work/new" docs/new
