#!/bin/sh
# One node is killed and comes back, another is drained: the logs say what happened.
. "$(dirname "$0")/lib.sh"

said() { # N WORDS
    grep -qE -- "$2" "$work/$1.log"
}

tells() { # SECONDS N WORDS
    wait_for "$1" "node $2 says: $3" said "$2" "$3"
    ok "node $2: $(grep -E -- "$3" "$work/$2.log" | head -n 1 | cut -d ' ' -f 2-)"
}

found 1 --arcs 64
ticket=$("$SHOAL" invite -d "$work/1") || fail "no ticket"
start 2 --join "$ticket" --log json
join 3 1
await_healthy 1 3
random_file "$work/file" 3000000
put 1 "$work/file" a/file || fail "cannot store"
tells 10 1 'info ticket: ticket [0-9a-f]{32} was created at this node'
tells 10 1 'info member: node 3 \(127.0.0.1:[0-9]*\) has joined'

kill_nodes 3
tells 20 1 'warning heard: node 3 is unreachable \(it closed its connections.*: [0-9]+ arcs? ha.* of 3 replicas'
start 3
tells 20 1 'info heard: node 3 is reachable again after'
tells 20 3 'info node: node 3 is serving at 127.0.0.1:[0-9]+'
await_healthy 1 3

"$SHOAL" drain -d "$work/1" 3 >/dev/null || fail "node 3 is not drained"
tells 10 1 "info member: node 3: 'drain' was requested at this node"
tells 60 1 'info member: node 3 .* is gone: other nodes have taken over its data'
wait_for 20 "node 3 ends" gone "$(pid_of 3)"
tells 10 3 'info removed: .*no longer a member'
! grep 'warning removed:' "$work/3.log" || fail "an ordinary drain logs a warning"

# Node 2 says the same to programs.
jq -e -s 'any(.[]; .kind == "heard" and .node == 3) and all(.[]; .time and .level and .message)' \
    "$work/2.log" >/dev/null || fail "the JSON lines of node 2 do not tell of node 3"
ok "node 2 tells it as JSON"

! grep -E "authentication failed|key is not in the member table" "$work"/*.log || fail "an honest node is taken for another"
! grep -F "$ticket" "$work"/*.log || fail "a ticket is in a log"
ok "no complaint about a newcomer, and no ticket"
