# Shared by the tests that upgrade a swarm or run the previous release. Source it after lib.sh.
# shellcheck shell=dash disable=SC2154,SC2034 # Variables are shared with lib.sh and the tests.
new=$SHOAL
previous_protocol=$(awk '$2 == "PROTOCOL_OLDEST" { print $3 }' "$e2e/../../node/wire/protocol.h")
newest_protocol=$(awk '$2 == "PROTOCOL_NEWEST" { print $3 }' "$e2e/../../node/wire/protocol.h")

# Leaves the program of the previous release in $old, or ends the test.
need_previous() {
    old=$(sh "$e2e/../compat/previous/program.sh" "$TOOLS") || exit
}

upgrade_shows() { # N FILTER
    [ "$("$new" upgrade -d "$work/$1" --json 2>/dev/null | jq "$2")" = true ]
}

await_protocol() { # VERSION N...: the swarm runs at least this version
    local version=$1 node
    shift
    for node; do
        wait_for 120 "protocol $version on node $node" upgrade_shows "$node" ".active >= $version"
    done
}

restart_with() { # PROGRAM N [ARGUMENT...]
    local SHOAL="$1"
    shift
    stop_node "$1"
    start "$@"
}
