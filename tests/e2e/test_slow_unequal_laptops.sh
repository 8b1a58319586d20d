#!/bin/sh
# A server joins laptops, a full disk joins, and a laptop dies. Each printed remedy helps (I22).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

for node in 1 3 4; do
    disk $node 256
done
disk 2 128
found 1 --arcs 16 --host h1
expect 0 "a laptop" shoal 1 set 1 role=part-time
join 2 1 --role part-time --host h2
store 1 file 8
await_healthy 1 2

join 3 1 --host h3
wait_for 60 "the first server states its effect" grep -q "only voter, until 'shoal set NODE role=steady'" "$work/3.log"
expect 0 "the advised role" shoal 3 set 1 role=steady
is_fine='.verdict.state == "ok" and .tolerance.spare_nodes == 1'
await_status 3 "three nodes vote" "$is_fine"

join 4 3 --host h4
disk 5 256 216
join 5 3 --host h5
await_status 3 "a full disk without replicas degrades nothing" \
    "$is_fine and .members[4].disk == \"full\" and any(.verdict.reasons[]; .name == \"space\")"
store 5 later 4

kill_nodes 2
expect 0 "a change that gives the dead laptop more arcs" shoal 3 set 4 capacity=32MiB
wait_for 120 "the status does not advise waiting for it" \
    shows 3 'any(.verdict.reasons[]; .name == "moving" and (.remedy | test("shoal remove")))'
wait_for 60 "the advised removal" shoal 3 remove 2
await_status 3 "the advice helps" "$is_fine"
must_be_same 5 file "$work/file"
