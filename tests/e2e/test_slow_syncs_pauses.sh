#!/bin/sh
# A shared storage pauses twice, and then a node dies. All arcs serve again. The times are only printed.
. "$(dirname "$0")/lib.sh"
. "$e2e/slow_syncs_lib.sh"

pause_twice() {
    for gap in 0 3; do
        sleep "$gap"
        echo "$work/" >"$HANG_DISK.new"
        mv "$HANG_DISK.new" "$HANG_DISK"
        begin_writes 1
        sleep 9
        rm "$HANG_DISK"
    done
}

slow_swarm 3 --arcs 16
pause_twice
since=$(now)
await_writes
begin_writes 1
await_writes
ok "all arcs serve $((($(now) - since) * 10)) ms after the pauses"

pause_twice
sleep 2
kill_nodes 2
since=$(now)
begin_writes 1
await_writes
ok "all arcs serve $((($(now) - since) * 10)) ms after the death of a node"
