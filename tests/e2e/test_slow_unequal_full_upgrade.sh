#!/bin/sh
# A swarm of the previous release with a full server is upgraded under puts and gets, and loses no copy (I25).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"
. "$(dirname "$0")/upgrade_lib.sh"
need_previous
SHOAL=$old

disk 1 1024
disk 2 64
disk 3 256
found 1 --arcs 64
join 2 1
join 3 1 --role witness
await_healthy 1 3
store_many 1 old 28
wait_for 60 "the smaller server is full" shows 1 '.members[1].disk == "full"'

begin_traffic 1
SHOAL=$new
for node in 1 2 3; do
    stop_node $node
    start $node
done
await_protocol "$newest_protocol" 1
must_keep 1 "the full server keeps its replicas" '.members[1].replicas == 65'
end_traffic
kill_nodes 1
must_have_all 2 old
must_have_all 2 traffic
