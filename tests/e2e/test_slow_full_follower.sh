#!/bin/sh
# A full follower catches up after a removal, although the files that it missed do not fit beside its old ones (I21).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/small_disks.sh
. "$e2e/small_disks.sh"

at_end() {
    remove_disks
}

make_disk 3 64
swarm 3 --arcs 1
small_files "$work/first" 56
small_files "$work/second" 18
random_file "$work/second/large" 2000000
expect 0 'a large file' put 1 "$work/second/large" files/second/large
expect 0 'more files than node 3 can hold' shoal 1 put -r "$work/first" files/first/
expect 0 'files that node 3 misses' shoal 1 put -r "$work/second" files/second/
wait_for 30 'a full node' says 1 7 '^degraded'
expect 0 'the removal of the first files' shoal 1 rm -r --now files/first/
HEALTHY_LIMIT=120 await_healthy 1 3
wait_for 30 'the verdict ok' says 3 0 '^ok'

kill_nodes 1 2
stop_node 3
expect 0 'a rescue of node 3 alone' shoal 3 rescue --alone --yes
start 3
expect 0 'a download' shoal 3 get -r files/second/ "$work/back"
diff -r "$work/second" "$work/back" || fail 'node 3 lacks files'
