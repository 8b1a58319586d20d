#!/bin/sh
# Release 0.7.0 has taken copies from a full host. After an upgrade it loses no more, and regains them (I25).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

new=$SHOAL
SHOAL=$TOOLS/shoal-216dff9a
sh "$e2e/build_release.sh" 216dff9a "$SHOAL" || exit

for node in 1 2 3; do
    disk $node 512
done
disk 4 64
found 1 --arcs 64 --host a
join 2 1 --host a
join 3 1 --host b
join 4 1 --host c
await_healthy 1 4
store_many 1 old 26
await_status 1 "the old release gives up copies" '.members[3].replicas < 65 and .verdict.state == "ok"'
kept=$(status_json 1 '.members[3].replicas')

begin_traffic 1
SHOAL=$new
for node in 4:c 3:b 2:a 1:a; do
    stop_node "${node%:*}"
    start "${node%:*}" --host "${node#*:}"
done
wait_for 60 "the status shows the missing copies" shows 1 \
    '.verdict.state == "degraded" and any(.verdict.reasons[]; .name == "copies" and (.what | test("no space")))'
store_many 1 new 20
must_keep 1 "the full host keeps the other copies" ".members[3].replicas >= $kept"
end_traffic

mount -o remount,size=192m "$work/disk4" || fail "cannot enlarge the disk"
await_status 1 "the copies return" '.verdict.state == "ok" and .members[3].replicas == 65'
kill_nodes 1 2
for folder in old new traffic; do
    must_have_all 4 $folder
done
