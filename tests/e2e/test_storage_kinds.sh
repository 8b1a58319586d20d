#!/bin/sh
# Storage that a preloaded library imitates: large pages, NFS and quotas. Also the metrics of a new node, and a reader of
# the LMDB file that was killed.
# shellcheck shell=dash disable=SC2015 # the last command of such a list ends the test
. "$(dirname "$0")/lib.sh"

[ -z "${SANITIZE:-}" ] || skip 'a sanitizer must be loaded first'
library=$TOOLS/libother_storage.so
random_file "$work/file" 3000000

for bytes in 16384 32768; do
    LD_PRELOAD=$library PAGE_BYTES=$bytes "$SHOAL" init -d "$work/$bytes" --arcs 4 >/dev/null || fail "init fails"
    mdb_stat -e "$work/$bytes/chunks" | grep -q "Page size: $bytes" || fail "the pages do not have $bytes bytes"
    start "$bytes"
    put "$bytes" "$work/file" file || fail "cannot store"
    # Each start commits once, so that both meta pages include the file.
    stop_node "$bytes"
    start "$bytes"
    stop_node "$bytes"
    dd if=/dev/zero of="$work/$bytes/chunks/data.mdb" bs=512 count=1 conv=notrunc status=none
    start "$bytes"
    grep -q 'the node uses the readable rows' "$work/$bytes.log" || fail "the store was not repaired"
    must_be_same "$bytes" file "$work/file"
    stop_node "$bytes"
    ok "a store with pages of $bytes bytes survives the loss of its first sector"
done

before=$(date +%s)
"$SHOAL" init -d "$work/1" --arcs 4 >/dev/null || fail "init fails"
export LD_PRELOAD="$library" FS_MAGIC=6969 QUOTA_FILE="$work/quota"
start 1
unset LD_PRELOAD
grep -q 'chunks/ is on NFS' "$work/1.log" || fail "there is no warning about NFS"
! grep -q ' is on ' "$work/16384.log" || fail "there is a warning about a local file system"
ok "a network file system gets a warning"

shoal 1 metrics >"$work/metrics" || fail "no metrics"
grep -qx 'shoal_operations_total{operation="put",result="no_space"} 0' "$work/metrics" &&
    grep -qx 'shoal_proposals_refused_total{result="busy"} 0' "$work/metrics" || fail "counters do not start at 0"
started=$(sed -n 's/^shoal_start_time_seconds //p' "$work/metrics")
[ "$started" -ge "$before" ] && [ "$started" -le "$(date +%s)" ] || fail "the start time is $started"
ok "counters exist at 0, and there is a start time"

is_full() { # true|false
    [ "$(status_json 1 '.members[0].disk == "full"')" = "$1" ]
}
put 1 "$work/file" kept || fail "cannot store"
: >"$work/quota"
random_file "$work/more" 3000000
refused 1 'disk full' "a put beyond the quota" put 1 "$work/more" more
wait_for 10 "status reports the full disk" is_full true
must_be_same 1 kept "$work/file"
rm "$work/quota"
wait_for 10 "status reports free space" is_full false
expect 0 "a put after the quota was raised" put 1 "$work/more" more

readers() { # COUNT
    [ "$(mdb_stat -r "$work/1/chunks" | grep -c "^ *$reader ")" -eq "$1" ]
}
mkfifo "$work/pipe"
exec 3<>"$work/pipe"
mdb_dump -a "$work/1/chunks" >&3 &
reader=$!
pids="$pids $reader"
wait_for 10 "mdb_dump reads" readers 1
signal KILL "$reader"
wait_for 10 "the slot of the killed reader is cleared" readers 0
ok "a stale reader is cleared"
