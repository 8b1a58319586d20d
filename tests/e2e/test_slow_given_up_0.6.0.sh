#!/bin/sh
# A server that was given up returns, and one of the two sides runs release 0.6.0. OLD_SHOAL may name that program.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/given_up_lib.sh"

new=$SHOAL
old=${OLD_SHOAL:-$TOOLS/shoal-348af18c}
[ -x "$old" ] || sh "$e2e/build_release.sh" 348af18c "$old" || exit

restart_with() { # PROGRAM N
    gone "$(pid_of "$2")" || stop_node "$2"
    SHOAL=$1
    start "$2"
    SHOAL=$new
}

lose_server() {
    SHOAL=$old
    begin_pair --role part-time
    kill_nodes 1
    give_up 2 1
    stores 2 laptop || fail 'the laptop stores nothing'
}

old_survivor() {
    lose_server
    restart_with "$new" 1
    await_reason 1 suspended 'node 2 has given up this side'
    refused 5 'writes are suspended' 'an old client gets the reason' "$old" rm -d "$work/1" docs/common
    stop_node 2
    restart_with "$old" 1
    has 1 common
    restart_with "$new" 1
    is_read_only 1
    ok 'the server can be rolled back, and is still suspended after the next upgrade'
    give_up 1 2
    stores 1 resumed || fail 'the server does not continue without the stopped laptop'
}

old_server() {
    lose_server
    restart_with "$new" 2
    expect 0 'the laptop upgrades alone' shoal 2 upgrade finalize
    restart_with "$old" 1
    await_reason 2 fork 'node 1 has returned'
    restart_with "$new" 1
    await_reason 1 suspended 'node 2 has given up this side'
    expect 0 'the laptop yields' shoal 2 yield
    wait_for 60 'a write to the server, which is still at protocol 12' stores 1 resumed
    merge 2 1
    has 1 laptop
}

neither_finalized() {
    lose_server
    restart_with "$new" 2
    restart_with "$new" 1
    await_reason 1 suspended 'node 2 has given up this side'
    await_reason 2 fork 'node 1 has returned'
    refused 1 'shoal upgrade finalize' 'the laptop could not release the server' shoal 2 yield
    expect 0 'it finalizes' shoal 2 upgrade finalize
    expect 0 'and yields' shoal 2 yield
    wait_for 60 'a write to the server' stores 1 resumed
}

play "${1:-old_survivor old_server neither_finalized}"
