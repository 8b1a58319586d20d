#!/bin/sh
# Commands that keep only a few files in flight outlast a restart of their local node, and fail if it stays away.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1

begin() { # COMMAND [ARGUMENT...]
    "$SHOAL" "$@" -d "$work/1" --bwlimit 8M >command.out 2>command.log &
    command=$!
    pids="$pids $command"
}

has_stored() { # FOLDER
    shoal 1 ls "$1" 2>/dev/null | grep -q file
}

has_fetched() { # DIRECTORY
    [ -n "$(find "$1" -name 'file*' 2>/dev/null)" ]
}

outlasts_restart() { # WHAT CONDITION...
    local what="$1"
    shift
    wait_for 60 "the first file of $what" "$@"
    stop_node 1
    start 1
    wait "$command" || fail "$what: $(cat command.log)"
    ok "$what outlasts a restart"
}

found 1 --arcs 4
mkdir tree
for n in 1 2 3 4 5 6 7 8; do
    random_file "tree/file$n" 5000000
done

begin sync tree data/synced/
outlasts_restart sync has_stored data/synced/
begin put tree/* data/put/
outlasts_restart put has_stored data/put/
begin get -r data/put/ fetched
outlasts_restart 'get -r' has_fetched fetched
diff -r tree fetched || fail "the fetched files differ"
expect 0 "the synced files are whole" shoal 1 check tree data/synced/

begin sync tree data/failed/
wait_for 60 "the first file" has_stored data/failed/
kill_nodes 1
! wait "$command" || fail "sync succeeds without a node"
ok "a sync fails if its node stays away"
