#!/bin/sh
# A node that was out and replaced loses its replicas. It keeps their chunks, and fetches none again (I25).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"

third_is() { # FILTER
    [ "$(status_json 1 ".members[2] | $1")" = true ]
}

swarm 4 --arcs 4 --out-after 5s
random_file "$work/file" 24000000
expect 0 "a file is stored" put 1 "$work/file" file
wait_for 60 "the third node has the file" third_is '.used > 8000000'
await_healthy 1 4
replicas=$(status_json 1 '.members[2].replicas')
stop_node 3
wait_for 120 "the node goes out" third_is '.state == "out" and .replicas == 0'

start 3 --out-after 5s
wait_for 120 "the node has its replicas again" third_is ".state == \"up\" and .replicas == $replicas"
await_healthy 1 4
fetched=$(shoal 3 metrics | sed -n 's/^shoal_chunks_repaired_total //p')
[ "$fetched" -lt 4 ] || fail "the node has deleted its copy, and fetched $fetched chunks"
ok "the node has kept its chunks"
