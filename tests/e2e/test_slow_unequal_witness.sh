#!/bin/sh
# The smaller of two servers fills up beside a witness. It keeps its copies, and outlives the larger one (I25).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

disk 1 1024
disk 2 128
disk 3 64
found 1 --arcs 64
join 2 1
join 3 1 --role witness
await_healthy 1 3
store_many 1 old 35
await_healthy 1 3

store_many 1 new 15
must_keep 1 "the full server keeps its replicas" '.members[1].replicas == 65'
shows 1 '.verdict.state == "degraded" and .members[1].disk == "full"' || fail "the status does not show the full disk"
kill_nodes 1
must_have_all 2 old
must_have_all 2 new
