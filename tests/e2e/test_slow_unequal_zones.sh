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

restart_with 4 96
restart_with 3 96
await_status 1 "a smaller disk at home gets a smaller share" '.members[2].replicas < 9'
must_keep 1 "the smaller office keeps its replicas" '.members[3].replicas == 17'

fallocate -l $((64 * mib)) "$work/disk4/other" || fail "cannot fill the office"
restart_with 4 96
expect 0 "the higher capacity that a full node is advised" shoal 1 set 4 capacity=510MiB
must_keep 1 "the full office keeps its replicas" '.members[3].replicas == 17'

kill_nodes 1 2 3
stop_node 4
rm "$work/disk4/other"
expect 0 "the rescue after a fire at home" shoal 4 rescue --alone --yes
start 4
must_have_all 4 old
