#!/bin/sh
# The status advises a better layout of the same machines. A witness keeps the names of the last server (I23).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

disk 1 1024
disk 2 512
disk 3 64
found 1 --arcs 16 --replicas 1
store 1 file 4
join 2 1
follow_layout 1 replicas=2
join 3 1
follow_layout 1 "set 3 role=witness.*replicas=3"
is_best=".tolerance.spare_nodes == 1 and .usable > 400 * $mib and all(.verdict.reasons[]; .name != \"layout\")"
await_status 1 "the advice helps" "$is_best"
expect 0 "three steady nodes" shoal 1 set 3 role=steady
follow_layout 1 "set 3 role=witness'$"
await_status 1 "the advice helps again" "$is_best"

kill_nodes 2
store 1 meanwhile 2
wait_for 60 "the removal of the lost server" shoal 1 remove 2
await_status 1 "the witness keeps its replicas without a vote" '.tolerance.needed == [1] and .members[2].replicas == 17'
kill_nodes 1
wait_for 60 "a rescue on the witness" shoal 3 abandon --yes 1
wait_for 120 "the file that the witness has kept" same 3 meanwhile "$work/meanwhile"
expect 0 "the other name" shoal 3 stat file
