#!/bin/sh
# A removed node's disk is needed until the rebuild has read the other copies, which may be corrupt (I23).
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"

limit_rebuild() { # RATE
    for node in 1 2 3; do
        must shoal "$node" bandwidth --background "$1"
    done
}

swarm 4 --arcs 8
random_file "$work/file" 32000000
must shoal 1 put "$work/file" docs/file
wait_for 60 'the first check' list_is_complete 1
limit_rebuild 64KiB
kill_nodes 4
wait_for 60 'the removal' shoal 1 remove 4
expect 5 'a reclaim during a long rebuild' shoal 1 reclaim "$work/4"
must grep -q 'not rebuilt' "$work/stderr"
limit_rebuild 2MiB
expect 0 'the repeated command, which waits for the rest' shoal 1 reclaim "$work/4"
left=$(shoal 1 status --all --json | jq '.members[3].replicas')
[ "$left" = 0 ] || fail "it has ended while $left replicas were not rebuilt"
