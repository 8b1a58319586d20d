#!/bin/sh
# shoal upgrade and shoal version, on the directories of the previous release and on a new swarm; the socket's handshake.
# test_slow_rolling_upgrade.sh uses the old program itself.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

"$SHOAL" version >"$work/version"
grep -qE '^commit ([0-9a-f]{12}|unknown)' "$work/version" || fail 'version shows no commit'
grep -q '^store format [0-9]' "$work/version" || fail 'version shows no store format'
grep -qx 'supported stores 3-8' "$work/version" || fail 'version does not show all store formats'
"$SHOAL" help version | grep -q 'begins in the store format' || fail 'the help does not explain the formats'
read -r _ release <"$compat/previous/release.txt"

unpack "$compat/$release/killed.tar.xz"
unpacked_options='--upgrade hold'
start_unpacked
wait_for 20 'the hold' upgrade_shows 2 ".active == $previous_protocol and .state == \"held\" and all(.nodes[]; .rollback)"
ok "--upgrade hold keeps a swarm of $release at version $previous_protocol"
refused 2 'unknown action' 'an unknown action is refused' shoal 1 upgrade finalise

stop_node 3
refused 4 'unreachable node 3' 'finalize names an unreachable member' shoal 1 upgrade finalize
upgrade_shows 1 '.held and .nodes[2].reachable == false' || fail 'a refused finalize ended the hold'
start 3
await_healthy 3 3
upgrade_shows 3 .held || fail 'the hold did not survive a restart'
expect 0 'resume ends the hold' shoal 3 upgrade resume
upgrade_shows 1 '.held | not' || fail 'another node still has the hold'
expect 0 'hold' shoal 2 upgrade hold
expect 0 'finalize' shoal 1 upgrade finalize
for n in 1 2 3; do
    upgrade_shows "$n" ".active == $newest_protocol and .state == \"current\" and ([.held, .nodes[].rollback] | any | not)" ||
        fail "node $n is not upgraded"
done
contents 2 | diff -u "$compat/$release/killed.contents" - || fail 'the upgrade changed the data'
expect 0 'finalize again changes nothing' shoal 2 upgrade finalize
stop_unpacked

found 4 --arcs 4
upgrade_shows 4 ".active == $newest_protocol" || fail 'a new swarm does not start at the newest version'
shoal 4 metrics | grep -qx "shoal_protocol_active $newest_protocol" || fail 'the metric shows another version'
expect 0 'the socket negotiates versions and survives unknown requests' \
    /usr/bin/python3 "$e2e/socket_versions.py" "$work/4"
