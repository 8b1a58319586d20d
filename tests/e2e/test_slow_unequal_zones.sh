#!/bin/sh
# The only node of a zone keeps its copies when its file system shrinks or fills up, but obeys its operator (I25).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

restart_with() { # N MIB
    stop_node "$1"
    mount -o "remount,size=$2m" "$work/disk$1" || fail "cannot resize disk $1"
    start "$1"
}

must_keep_replicas() { # N WHAT
    must_keep 1 "$2" ".members[$1 - 1].replicas == 17"
}

for node in 1 2 3 4; do
    disk $node 512
done
found 1 --arcs 16 --zone home
join 2 1 --zone home
join 3 1 --zone home
join 4 1 --zone office
await_healthy 1 4
store_many 1 old 8

expect 0 "a lower capacity" shoal 1 set 4 capacity=64MiB
await_status 1 "the office obeys its operator" '.members[3].replicas < 9'
expect 0 "a higher capacity" shoal 1 set 4 capacity=500MiB
await_status 1 "the office gets all arcs back" '.members[3].replicas == 17'

stop_node 3 # so that the drain cannot end
timeout $((5 * patience)) "$SHOAL" drain -d "$work/1" 2 >"$work/drain.out" 2>&1
shows 1 '.members[1].state == "draining"' || fail "no drain has begun: $(cat "$work/drain.out")"
restart_with 4 128
must_keep_replicas 4 "the smaller office keeps its replicas during a drain"
expect 0 "the drain is cancelled" shoal 1 drain --cancel 2
start 3
await_status 1 "the office has all arcs after the drain" '.members[3].replicas == 17'
must_keep_replicas 4 "and keeps them"

restart_with 4 96
restart_with 3 96
await_status 1 "a smaller disk at home gets a smaller share" '.members[2].replicas < 9'
must_keep_replicas 4 "the smaller office keeps its replicas"

fallocate -l $((64 * mib)) "$work/disk4/other" || fail "cannot fill the office"
restart_with 4 96
expect 0 "the higher capacity that a full node is advised" shoal 1 set 4 capacity=510MiB
must_keep_replicas 4 "the full office keeps its replicas"

kill_nodes 1 2 3
stop_node 4
rm "$work/disk4/other"
expect 0 "the rescue after a fire at home" shoal 4 rescue --alone --yes
start 4
must_have_all 4 old

# Three nodes have all arcs whatever their weights, so the smaller disk reaches the table before the fourth node joins.
stop_node 4
for node in 5 6 7 8; do
    disk $node 512
done
found 5 --arcs 16 --zone home --out-after 5s
join 6 5 --zone home --out-after 5s
join 7 5 --zone office --out-after 5s
await_healthy 5 3
store_many 5 old 8
restart_with 7 96
await_status 5 "the smaller disk reaches the table" ".members[2].capacity <= 96 * $mib"
stop_node 7
await_status 5 "the office is out" '.members[2].state == "out"'
join 8 5 --zone home --out-after 5s
await_status 5 "the new node has its arcs" '.members[3].replicas == 17'
start 7
await_status 5 "the office is back" '.members[2].state == "up" and .members[2].replicas == 17'
must_keep 5 "a join has not cost the absent office its replicas" '.members[2].replicas == 17'
