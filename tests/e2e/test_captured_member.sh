#!/bin/sh
# A member's key is in other hands: what it says deletes nothing, leaves no group without a leader, and sends nobody away;
# the logs say who it was, restarts change nothing, and once it is removed the swarm is whole without it.
. "$(dirname "$0")/lib.sh"

LIES_S=6

swarm 4 --arcs 16
for i in 1 2 3 4 5 6 7 8; do
    random_file "$work/file$i" $((i * i * 5000))
    put $((i % 3 + 1)) "$work/file$i" "kept/$i" || fail "cannot store"
done
swarm_id=$(status_json 1 .swarm)
members=$(status_json 1 '.members[] | "\(.node) \(.id) \(.addr)"')
captured=$(member_number 4)
stop_node 4
[ "$status" -eq 0 ] || fail "node 4 ended with status $status"

all_kept() {
    for n in 1 2 3; do
        for i in 1 2 3 4 5 6 7 8; do
            same "$n" "kept/$i" "$work/file$i" || return 1
        done
    done
}

all_led() {
    for n in 1 2 3; do
        [ "$(status_json "$n" '.arcs.leaderless')" = 0 ] || return 1
    done
}

stores() {
    for n in 1 2 3; do
        put "$n" "$work/file1" "meanwhile/$n" 2>/dev/null || return 1
    done
}

lies() { # KIND WHAT PATTERN: what the logs say of it
    local turn=0
    : >"$work/said"
    # On a slow machine the first lies may come late.
    until [ -s "$work/said" ]; do
        [ "$turn" -le "$patience" ] || fail "$2: no log names who said it: $(cat "$work/lies" "$work/liar.err")"
        turn=$((turn + 1))
        echo "$members" | "$TOOLS/liar" "$work/4" "$swarm_id" "$1" "$LIES_S" >"$work/lies" 2>"$work/liar.err" &&
            grep -hE "node $captured .*$3" "$work/1.log" "$work/2.log" "$work/3.log" >"$work/said"
    done
    for n in 1 2 3; do
        running "$(pid_of "$n")" || fail "$2: node $n has ended"
    done
    wait_for 30 "$2: every arc has a leader" all_led
    wait_for 30 "$2: everything is there" all_kept
    wait_for 30 "$2: every node stores" stores
    ok "$2: $(cat "$work/lies"); logged: $(head -n 1 "$work/said" | cut -c 1-150)"
}

lies remove "removals of all that is not its own" "reports that local replica .* was removed"
lies term "terms that no election reached" "term"
lies table "a table in which everybody else is gone" "member table of epoch 1000000"
lies farewell "farewells to whoever knocks" "this node was removed"

kill_nodes 1 2 3
launch 1
launch 2
launch 3
await 1 2 3
wait_for 60 "every arc has a leader after a restart" all_led
wait_for 30 "everything is there after a restart" all_kept
ok "all nodes killed and started again: everything is there"

expect 0 "the captured member is removed" "$SHOAL" remove -d "$work/1" --force "$captured"
await_healthy 1 3
wait_for 30 "everything is there without it" all_kept
echo "$members" | "$TOOLS/liar" "$work/4" "$swarm_id" remove 3 >"$work/lies" 2>&1 &&
    fail "one that was removed is still heard: $(cat "$work/lies")"
ok "the swarm is whole without it, and does not hear it any more"
