#!/bin/sh
# A file of chunks is corrupt, and its disk has no space for a copy.
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/bad_pages.sh"

data=$work/1/chunks/data.mdb

at_end() {
    umount "$work/1/chunks" 2>/dev/null
}

offset_of() { # KIND
    python3 "$e2e/lmdb_pages.py" "$data" | awk -v kind="$1" '$1 == "chunks" && $2 == kind {print $3}'
}

is_repaired() {
    [ "$(status_json 1 '.damage.chunks | .found > 0 and .mended == .found')" = true ]
}

has_lost_file() {
    shoal 1 lost 2>/dev/null | grep -q large
}

random_file "$work/large" 30M
found 1 --arcs 4
put 1 "$work/large" large >/dev/null || fail "cannot store"
stop_node 1
mv "$work/1/chunks" "$work/chunks"
mkdir "$work/1/chunks"
mount -t tmpfs -o size=52m,mode=700 tmpfs "$work/1/chunks" || skip 'no file system can be mounted'
cp -a "$work/chunks/." "$work/1/chunks"

page='an unreadable header'
with_bad_sector "$data" "$(offset_of overflow)" starts || fail "$page: the node does not start"
has_no_original || fail "$page costs the whole file"
wait_for 60 "$page: the file is listed as lost" has_lost_file
stop_node 1
start 1
must_be_same 1 large "$work/large"
ok "$page of the only copy is not overwritten"

join 2 1
join 3 1
await_healthy 1 3
stop_node 1
with_bad_sector "$data" "$(offset_of overflow)" starts || fail "$page: the replica does not start"
wait_for 60 "$page: the chunk is replaced" is_repaired
await_healthy 1 3
stop_node 1
[ "$status" -eq 0 ] || fail "$page: the node ended with status $status"
ok "$page of a replica is repaired in place"

dd if=/dev/zero of="$data" bs=4096 seek=$(($(offset_of leaf) / 4096)) count=1 conv=notrunc status=none
for attempt in first second; do
    : >"$work/1.log"
    start 1
    original=$(sed -n 's/.* move \([^ ]*\) to another disk.*status is ok.*/\1/p' "$work/1.log")
    [ -f "$original" ] || fail "the $attempt start does not name the original"
    stop_node 1
done
mv "$original" "$work/original"
start 1
await_healthy 1 3
wait_for 60 "the verdict ok" says 1 0 '^ok'
kill_nodes 2 3
stop_node 1
run shoal 4 rescue --from "$work/1"
grep -q '^readable files: *1$' "$work/stdout" || fail "the node lacks chunks although the status was ok"
ok "a full node recovers once its original is moved away"
