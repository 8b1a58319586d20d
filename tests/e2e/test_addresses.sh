#!/bin/sh
# Nodes that come back on other ports are found again: one of three, all but one at once, and all, when one is told where
# another is. An address at which nobody can be reached gets nobody in, and not into the member table.
. "$(dirname "$0")/lib.sh"

# The port is any free one, and not the one before.
start_elsewhere() { # N [ARGUMENT...]
    local node=$1
    mv "$work/$node.port" "$work/$node.old"
    launch "$@"
    wait_for 20 "the port of node $node" learn_port "$node"
    ! cmp -s "$work/$node.port" "$work/$node.old" || fail "node $node is on the same port"
}

learn_port() { # N: it may not serve yet
    ss -ltnpH | sed -n "s/.*127\.0\.0\.1:\([0-9]*\) .*pid=$(pid_of "$1"),.*/\1/p" >"$work/$1.port"
    [ -s "$work/$1.port" ]
}

listed_at() { # N MEMBER PORT: what node N's table says of a member
    [ "$(status_json "$1" ".members[] | select(.node == $2) | .addr")" = "127.0.0.1:$3" ]
}

random_file "$work/file" 4600
swarm 3 --arcs 16
put 1 "$work/file" before || fail "cannot store"

# --- one ----------------------------------------------------------------------------------------------------------------

stop_node 3
start_elsewhere 3
for n in 1 2 3; do
    HEALTHY_LIMIT=10 await_healthy "$n" 3
done
wait_for 10 "the new address in the table" listed_at 1 "$(member_number 3)" "$(cat "$work/3.port")"
must_be_same 3 before "$work/file"
ok "a node on another port is found"

# --- all but one ----------------------------------------------------------------------------------------------------------

kill_nodes 1 2
start_elsewhere 1
start_elsewhere 2
for n in 1 2 3; do
    HEALTHY_LIMIT=20 await_healthy "$n" 3
done
put 2 "$work/file" after || fail "cannot store"
must_be_same 1 after "$work/file"
ok "two on other ports find the third, and each other through it"

# The third ends as soon as it can. A put has been through its journal, behind the new addresses.
kill_nodes 1 2 3
start 3
start_elsewhere 1
await 1
put 3 "$work/file" 'just before' || fail "cannot store"
kill_nodes 3
start_elsewhere 3
await 3
must_be_same 3 'just before' "$work/file"
start 2
await_healthy 1 3
ok "an address that was learned just before the end is remembered"

# --- all ------------------------------------------------------------------------------------------------------------------

kill_nodes 1 2 3
start_elsewhere 1
start_elsewhere 2
start_elsewhere 3
sleep 3
[ "$("$SHOAL" peers -d "$work/1" --json | jq -r 'map(.heard | not) | all')" = true ] || fail "somebody is found by nothing"
kill_nodes 1 2
launch 1 --peer "127.0.0.1:$(cat "$work/3.port")"
launch 2 --peer "127.0.0.1:$(cat "$work/3.port")"
for n in 1 2 3; do
    HEALTHY_LIMIT=40 await_healthy "$n" 3
done
must_be_same 3 after "$work/file"
[ "$("$SHOAL" peers -d "$work/1" --json | jq -r 'map(.heard and .way == "connected") | all')" = true ] ||
    fail "a healthy swarm whose nodes do not hear each other"
ok "all on other ports find each other when two are told where the third is"

# --- nowhere --------------------------------------------------------------------------------------------------------------

nobody=$("$TOOLS/stranger" port)
ticket=$("$SHOAL" invite -d "$work/1") || fail "no ticket"
for addr in "127.0.0.1:$nobody" "127.0.0.1:$(cat "$work/2.port")"; do
    launch 4 --advertise "$addr" --join "$ticket"
    wait_for 15 "the end of a node that nobody can reach" gone "$(pid_of 4)"
    grep -q "this node is unreachable from there at $addr" "$work/4.log" || fail "it does not say why"
done
[ "$(status_json 1 '.members | length')" = 3 ] || fail "somebody was let in who cannot be reached"
start 4 --join "$ticket"
await_healthy 1 4
ok "who cannot be reached is not let in, and the ticket stays good"

stop_node 2
launch 2 --advertise "127.0.0.1:$nobody"
for n in 1 2 3; do
    HEALTHY_LIMIT=40 await_healthy "$n" 4
done
[ "$(status_json 1 "[.members[].addr] | index(\"127.0.0.1:$nobody\")")" = null ] || fail "a wrong address is published"
ok "a member that says a wrong address is found where it was, and the table does not believe it"

# --- clients and tickets --------------------------------------------------------------------------------------------------

export XDG_CONFIG_HOME="$work/config"
address_of() { # N
    echo "127.0.0.1:$(cat "$work/$1.port")"
}
for_clients=$(shoal 1 invite --client --uses 9) || fail "no ticket"
for_nodes=$(shoal 1 invite --uses 2) || fail "no tickets"
"$SHOAL" login "$for_clients" >/dev/null || fail "cannot log in"
printed=$("$SHOAL" login --print "$for_clients") || fail "cannot log in"

kill_nodes 1 2 3 4
mv "$work/1.port" "$work/0.port"
for n in 2 3 4; do
    mv "$work/$n.port" "$work/$((n - 1)).port"
done
mv "$work/0.port" "$work/4.port"
for n in 1 2 3 4; do
    launch "$n"
done
await_healthy 1 4
expect 0 "a login follows members that have exchanged their addresses" "$SHOAL" ls -s default
expect 0 "and so do printed credentials" env SHOAL_CREDENTIALS="$printed" "$SHOAL" ls
expect 0 "and a client's ticket" "$SHOAL" login --as exchanged "$for_clients"
start 5 --join "$for_nodes"
await_healthy 1 5
ok "and a node's ticket"

kill_nodes 1 2 3 4 5
start_elsewhere 3
for n in 1 2 4; do
    start_elsewhere "$n" --peer "$(address_of 3)"
done
await 1 2 3 4
wait_for 60 "a quorum at the new addresses" shoal 3 invite >/dev/null 2>&1
refused 5 'have moved, see --peer' "a login after all have moved" "$SHOAL" ls -s default
refused 1 'expected the HOST:PORT' "an address without a port" "$SHOAL" login --status -s default --peer nowhere
wait_for 30 "a login finds the swarm at a given address" "$SHOAL" login --status -s default --peer "$(address_of 3)" >/dev/null
grep -qx "peer=$(address_of 3)" "$XDG_CONFIG_HOME/shoal/default.credentials" || fail "the address is not remembered"
expect 0 "it no longer needs that address" "$SHOAL" login --status -s default --peer none
! grep -q '^peer=' "$XDG_CONFIG_HOME/shoal/default.credentials" || fail "the address is not removed"
expect 0 "printed credentials take an address" env SHOAL_CREDENTIALS="$printed peer=$(address_of 3)" "$SHOAL" ls
expect 0 "and so does a client's ticket" "$SHOAL" login --as moved --peer "$(address_of 3)" "$for_clients"
start 6 --join "$for_nodes" --peer "$(address_of 3)"
ok "and a node's ticket"
