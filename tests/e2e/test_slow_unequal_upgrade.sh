#!/bin/sh
# A swarm of the previous release with unequal disks that other files half fill is upgraded, and moves no data.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"
. "$(dirname "$0")/upgrade_lib.sh"
need_previous
SHOAL=$old

disk 1 512 100
disk 2 256 100
disk 3 256
disk 4 128 30
disk 5 384 190
swarm 5 --arcs 64
store 1 file 80
loads=$(status_json 1 '[.members[].replicas]' -c)

SHOAL=$new
for node in 1 2 3 4 5; do
    stop_node $node
    start $node
    await_healthy 1 5
done
await_protocol "$newest_protocol" 1

# A node follows other programs' files after a minute.
has_moved() {
    sleep 2
    shows 1 "[.members[].replicas] != $loads" || grep -q 'this node has space for' "$work"/?.log
}
! until_true 75 has_moved || fail "the upgrade moves data"
await_status 1 "no replica has moved" ".verdict.state == \"ok\" and [.members[].replicas] == $loads"
must_be_same 4 file "$work/file"
