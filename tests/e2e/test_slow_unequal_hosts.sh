#!/bin/sh
# The smallest of three hosts fills up. Its shards do not move to the second disk of another host (I25).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

for node in 1 2 3; do
    disk $node 512
done
disk 4 64
found 1 --arcs 16 --host a
join 2 1 --host a
join 3 1 --host b
join 4 1 --host c
await_healthy 1 4
expect 0 "a coded bucket" shoal 1 bucket create old class=coded after=0
store_many 1 old 20
await_healthy 1 4

store_many 1 new 15
must_keep 1 "the full host keeps its replicas" '.members[3].replicas == 17'
shows 1 '.verdict.state == "degraded"' || fail "the status does not show the full disk"
kill_nodes 1 2
must_have_all 3 old
