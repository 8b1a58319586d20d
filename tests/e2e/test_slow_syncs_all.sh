#!/bin/sh
# Each sync takes 2 s on all nodes, and one dies. No request fails. SYNC_MS sets another time.
. "$(dirname "$0")/lib.sh"
. "$e2e/slow_syncs_lib.sh"

slow_swarm 3 --arcs 16
slow_syncs "$work" "${SYNC_MS:-2000}"
must_serve before 2
ok "every request succeeds after the disks have become slow"

kill_nodes 1
must_serve after 2 3
ok "every request succeeds after the death of a node"
rm "$HANG_DISK"
