#!/bin/sh
# A machine that was off keeps its chunks and its names, and they outlive the other server (I27).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/absence_lib.sh"

large='--capacity 512MiB'
small='--capacity 64MiB'

# The data has outgrown the node during its absence.
return_too_small() { # N
    local used
    used=$(status_json 1 ".members[$1 - 1].used")
    go_out "$1"
    store new "$2" $((2 * mib))
    restart "$1"
    await_status 1 "the status advises more space" \
        "node($1).state == \"up\" and any(.verdict.reasons[]; .state == \"degraded\" and (.remedy | test(\"capacity\")))"
    # A node judges its limit every ten seconds.
    ! until_true 12 shows 1 "node($1).used // $used < $used * 3 / 4" || fail "node $1 deletes its copies"
}

whole_files() {
    new_swarm 3 "one $large" "one $large" "two $small" "pi --role witness"
    store old 15 $((2 * mib))
    await_status 1 "the second server has the files" "settled and node(3).used > 30 * $mib"
    return_too_small 3 20
    kill_nodes 1 2
    abandon 3
    must_have_all 3 old
    ok "a server that has returned without space keeps the old files"
}

coded_files() {
    new_swarm 3 "one $large" "one $large" "two $small" "three $large"
    expect 0 "a coded bucket" shoal 1 bucket create old class=coded after=0
    store old 25 $((2 * mib))
    await_status 1 "the files are coded" "settled and .coded.chunks >= 50 and node(3).used > 25 * $mib"
    return_too_small 3 20
    kill_nodes 1 2
    abandon 3
    must_have_all 3 old
    ok "it also keeps its shards"
}

names() {
    new_swarm 3 one one two "pi --role witness"
    store old 400 2000
    await_status 1 "the second server has the names" settled
    go_out 3
    store new 10 2000
    : >"$work/3.log"
    restart 3
    await_status 3 "the server is up again" 'node(3).state == "up"'
    kill_nodes 1 2 4
    ! grep 'deleting local replica' "$work/3.log" || fail "the server deletes its names"
    abandon 3
    must_have_all 3 old
    ok "a server that has just returned has all its names"
}

run_parts 'whole_files coded_files names' "$@"
