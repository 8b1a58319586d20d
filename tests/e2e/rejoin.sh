# Shared by the tests in which node 3 returns to a swarm that has none of the members that it knows.
# shellcheck shell=dash disable=SC2154 # $work is from lib.sh

# Each drain begins before the join, so that placement never takes an arc from node 3.
replace_members() {
    local node
    for node in 1 2; do
        shoal "$node" drain --no-wait >"$work/drain.out" 2>&1 || fail "node $node does not drain: $(cat "$work/drain.out")"
        join $((node + 3)) "$node"
        wait_for 60 "node $node ends" gone "$(pid_of "$node")"
    done
}

strand() {
    random_file "$work/file" 300000
    swarm 3 --arcs 4
    put 1 "$work/file" before >/dev/null || fail "cannot store"
    await_healthy 1 3
    stop_node 3
    replace_members
    put 4 "$work/file" meanwhile >/dev/null || fail "cannot store"
}

is_back() { # PHRASE: of its log
    await_healthy 4 3
    await_healthy 3 3
    grep -q "$1" "$work/3.log" || fail "the log of node 3 lacks: $1"
    ! grep -qE 'retired|deleted' "$work/3.log" || fail "node 3 has given up replicas"
    kill_nodes 5
    must_be_same 3 before "$work/file"
    must_be_same 3 meanwhile "$work/file"
    put 3 "$work/file" after >/dev/null || fail "node 3 does not vote"
    ok "node 3 is back with its replicas: $1"
}
