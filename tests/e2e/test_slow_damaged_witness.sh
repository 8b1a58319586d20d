#!/bin/sh
# A witness deletes the original of a corrupt file of chunks, but not while the data nodes may need it.
. "$(dirname "$0")/lib.sh"

original=$work/3/chunks/damaged-1.mdb

has_lost_file() {
    shoal 1 lost 2>/dev/null | grep -q large
}

random_file "$work/large" 300000
found 1 --arcs 4
join 2 1
join 3 1 --role witness
await_healthy 1 3
stop_node 2
put 1 "$work/large" large >/dev/null || fail "cannot store"
stop_node 3
stop_node 1
for n in 1 3; do
    dd if=/dev/zero of="$work/$n/chunks/data.mdb" bs=8192 count=32 conv=notrunc status=none
done
for n in 1 2 3; do
    launch $n
done
wait_for 60 "the file is listed as lost" has_lost_file
! until_true 25 test ! -e "$original" || fail "the witness deletes what may be the last copy"
ok "the original stays while a chunk is lost"

put 1 "$work/large" again >/dev/null || fail "cannot store the content again"
wait_for 90 "the witness deletes the original" test ! -e "$original"
[ "$(status_json 3 '.damage.chunks | .mended == .found')" = true ] || fail "the damage does not count as repaired"
