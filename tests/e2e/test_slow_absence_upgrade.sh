#!/bin/sh
# A swarm of the previous release with a node that is out upgrades, rolls back, and upgrades again (I16, I27).
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
set -u
. "$(dirname "$0")/lib.sh"
. "$e2e/absence_lib.sh"
. "$e2e/upgrade_lib.sh"
need_previous

# switch_to PROGRAM FOLDER: restarts the running nodes in turn, and stores files after each.
switch_to() {
    local node
    for node in 4 3 1; do
        stop_node $node
        SHOAL=$1
        restart $node
        await_status $node "node $node is back" settled
        store "$2$node" 2 100000
    done
    upgrade_shows 1 ".active == $previous_protocol" || fail 'the upgrade is finalized without the node that is out'
}

SHOAL=$old
new_swarm 3 a b 'c --role witness' a
store before 8 100000
until_true 90 shoal 1 ok-to-stop 2 >/dev/null 2>&1 || fail 'the root group still needs node 2'
go_out 2
switch_to "$new" upgraded
refused 4 'node 2' 'finalize names the node that is out' shoal 1 upgrade finalize
switch_to "$old" rolled
switch_to "$new" again
ok 'the swarm upgrades, rolls back and upgrades again while a node is out'

restart 2
await_protocol "$newest_protocol" 1
await_status 1 'the swarm is complete again' '.verdict.state == "ok" and node(2).state == "up" and settled'
for folder in before upgraded4 upgraded3 upgraded1 rolled4 rolled3 rolled1 again4 again3 again1; do
    must_have_all 2 $folder
done
ok 'it has the files of all stages'

go_out 2
stop_node 4
refused 1 "protocol version $newest_protocol" 'the old program refuses an upgraded directory' \
    "$old" node -d "$work/4" --listen 127.0.0.1:0
restart 4
deletions=$(grep -c 'deleting local replica' "$work/2.log")
restart 2
await_status 1 'the node is back' '.verdict.state == "ok" and node(2).state == "up" and settled'
[ "$(grep -c 'deleting local replica' "$work/2.log")" -le "$deletions" ] || fail 'the returning node deletes a replica'
ok 'after the upgrade, a node that was out keeps its replicas'
