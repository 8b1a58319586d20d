#!/bin/sh
# This program beside the previous release, on directories that are older than both (I16).
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/../compat/lib.sh"
need_previous
fixture=$compat/0.8.0/killed
old_protocol=14

start_with() { # PROGRAM N...
    local SHOAL="$1"
    shift
    launch_unpacked "$@"
    await "$@"
}

stores() { # PROGRAM N WORD
    echo "Marker-$3" | "$1" put -d "$work/$2" - "new/$3" >/dev/null 2>"$work/put.err"
}

has() { # N WORD
    [ "$(shoal "$1" cat "new/$2")" = "Marker-$2" ] || fail "node $1 lacks new/$2"
}

is_whole() { # N
    contents "$1" | diff -u "$fixture.contents" - || fail "node $1 serves other data than was stored"
}

names_upgrade() { # N
    run shoal "$1" status
    [ "$status" -ne 0 ] && grep 'upgrade .* to the release of this node' "$work/stdout" >"$work/advice"
}

begin_held() {
    unpack "$fixture.tar.xz"
    unpacked_options='--upgrade hold' start_with "$old" 1 2 3
    await_healthy 1 3
}

# Node 3 runs this program, and the others stay below the previous release's protocol.
begin_apart() {
    begin_held
    stop_node 3
    stores "$old" 1 before || fail "the old nodes store nothing: $(cat "$work/put.err")"
    launch_unpacked 3
    wait_for 60 'the reason in the log' grep -q 'its program is too old' "$work/3.log"
    wait_for 60 'the remedy in the status' names_upgrade 3
    ok "node 3 reports: $(cat "$work/advice")"
    stores "$old" 2 apart || fail "the old nodes store nothing: $(cat "$work/put.err")"
}

check_recovery() {
    await_protocol "$newest_protocol" 1 2 3
    await_healthy 3 3
    kill_nodes 1
    is_whole 3
    has 3 before
    has 3 apart
    stores "$new" 3 afterwards || fail "node 3 does not vote: $(cat "$work/put.err")"
}

forms_no_quorum() {
    begin_apart
    stop_node 2
    ! stores "$old" 1 never || fail 'an old node and a new one form a quorum'
    ! stores "$new" 3 never || fail 'the new node accepts a write'
    ! grep -rq 'Marker-' "$work/3" || fail 'the new node replicates entries of the old ones'
    upgrade_shows 1 ".active == $old_protocol" || fail 'the swarm is upgraded through an old node'
    ok 'the two releases form no quorum, and replicate nothing'

    start_with "$new" 2
    await_protocol "$newest_protocol" 2 3
    ok 'a majority with this program upgrades the swarm in spite of its hold'
    stop_node 1
    start_with "$new" 1
    check_recovery
}

# The previous release cannot finalize without node 3, which it does not reach.
recovers_by_removal() {
    begin_apart
    expect 0 'the new client removes a node through an old one' shoal 1 remove --force 3
    expect 0 'and finalizes' shoal 1 upgrade finalize
    await_protocol "$previous_protocol" 1 2
    has 2 apart
}

refuses_new_client() {
    begin_held
    mkdir "$work/local"
    echo only >"$work/local/copy"
    for command in 'ls files/' 'cat files/last' 'rm files/last' "put $work/local/copy files/last" 'counter add visits' \
        "sync --delete $work/local files/tree/" "backup $work/backup"; do
        # shellcheck disable=SC2086 # a command with its arguments
        refused 1 'shoal upgrade finalize' "${command%% /*}" shoal 1 $command
    done
    # It goes on after a failed read of the record of loss, so it reports two refusals.
    run shoal 1 sync --back --delete "$work/local" files/tree/
    { [ "$status" -eq 1 ] && grep -q 'shoal upgrade finalize' "$work/stderr"; } || fail 'sync --back is not refused'
    [ "$(cd "$work/local" && echo *)" = copy ] || fail 'a refused sync has changed its directory'
    refused 1 'shoal upgrade finalize' 'ok-to-stop' shoal 1 ok-to-stop 1
    upgrade_shows 1 ".active == $old_protocol and .held" || fail 'upgrade does not show the swarm'
    expect 0 'the advised command' shoal 1 upgrade finalize
    await_protocol "$previous_protocol" 1 2 3
    wait_for 60 'node 1 may stop' shoal 1 ok-to-stop 1 >/dev/null 2>&1
    is_whole 2
}

# old_copy PROGRAM: nodes 1 and 2 run it in a held swarm, and node 3 returns as it was before the previous upgrade.
old_copy() {
    unpack "$fixture.tar.xz"
    cp -a --sparse=always "$work/3" "$work/copy"
    start_with "$old" 1 2 3
    wait_for 60 'the previous upgrade' "$old" upgrade -d "$work/1" finalize >/dev/null 2>&1
    await_protocol "$previous_protocol" 1 2 3
    expect 0 'the hold' shoal 1 upgrade hold
    stores "$old" 1 later || fail "the swarm stores nothing: $(cat "$work/put.err")"
    stop_unpacked
    rm -r "${work:?}/3"
    mv "$work/copy" "$work/3"

    launch_unpacked 3
    wait_for 60 'the old copy runs alone' upgrade_shows 3 ".active == $old_protocol"
    start_with "$1" 1 2
    await 3
    await_protocol "$previous_protocol" 3
    await_healthy 3 3
    has 3 later
    # A swarm finalizes ten seconds after its last node runs the new program.
    ! until_true 15 upgrade_shows 1 ".active > $previous_protocol" || fail 'the old copy finalizes a held swarm'
    upgrade_shows 3 ".active == $previous_protocol and .held" || fail 'the old copy ignores the hold'
    for node in 1 2; do
        stop_node $node
        start_with "$old" $node
        await_healthy $node 3
    done
    ok 'the old copy joins the held swarm, whose other nodes can still run the previous release'

    for node in 1 2; do
        stop_node $node
        start_with "$new" $node
        await_healthy $node 3
    done
    expect 0 'finalize' shoal 3 upgrade finalize
    await_protocol "$newest_protocol" 1 2 3
    is_whole 3
}

old_copy_beside_old_nodes() {
    old_copy "$old"
}

old_copy_beside_new_nodes() {
    old_copy "$new"
}

# shellcheck disable=SC2048 # a list
for part in ${*:-forms_no_quorum recovers_by_removal refuses_new_client old_copy_beside_old_nodes old_copy_beside_new_nodes}; do
    echo "--- $part"
    "$part"
    ends_well || fail "$part does not end well"
    rm "$work"/[123].log
done
