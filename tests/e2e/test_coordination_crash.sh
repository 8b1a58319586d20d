#!/bin/sh
# Transactions with --id apply once, and locks stay exclusive with rising tokens, while nodes are killed.
# shellcheck disable=SC2016 # the inner shells expand these
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

swarm 3 --arcs 16
cd "$work" || exit 1
rounds=${ROUNDS:-3}

# Each client is alone often enough for the lock's space to be removed while another one joins.
take_locks() { # NODE
    for _ in $(seq 15); do
        shoal "$1" lock m -- sh -c 'mkdir held && echo $SHOAL_FENCE >>tokens && rmdir held' || return
        shoal "$1" lock ls >/dev/null || return
    done
}
is_removed() {
    run shoal 3 space stat lock/m
    [ "$status" -eq 3 ]
}
race_for_locks() {
    take_locks 1 &
    local other=$!
    take_locks 2 || fail "a lock fails while its space is being removed"
    wait $other || fail "a lock fails while its space is being removed"
    wait_for 20 "the last holder removes the space" is_removed
}
race_for_locks
kill_nodes 1 2 3
launch 1 && launch 2 && launch 3
await 1 2 3
await_healthy 1 3
race_for_locks
sort -cnu tokens || fail "a token did not rise"

echo '{"then": [{"space": "a", "add": "n"}, {"space": "b", "add": "n"}, {"space": "c", "add": "n"}]}' >add
# The first attempt goes to the node that will be killed. Statuses 5 and 8 ask for a retry.
commit_until_stopped() { # CLIENT NODE
    local number=0 node code
    while [ ! -e stop ]; do
        number=$((number + 1)) node=$2
        until shoal "$node" txn --id "$1-$number" add >/dev/null 2>>errors; do
            code=$?
            echo "$code" >>retried
            [ "$code" -eq 5 ] || [ "$code" -eq 8 ] || return 1
            node=$((node % 3 + 1))
            sleep 0.1
        done
        echo "$1-$number" >>committed
    done
}
has_committed() { # COUNT
    [ "$(wc -l <committed)" -ge "$1" ]
}
: >committed
: >retried
for round in $(seq "$rounds"); do
    victim=$((round % 3 + 1)) clients=
    rm -f stop
    for client in x y; do
        commit_until_stopped "$client$round" $victim &
        clients="$clients $!"
    done
    pids="$pids $clients"
    wait_for 60 "transactions commit" has_committed $(($(wc -l <committed) + 5))
    kill_nodes $victim
    touch stop
    start $victim
    for pid in $clients; do
        wait_for 90 "a retry succeeds" gone "$pid"
        wait "$pid" || fail "a retry is refused: $(tail -n 1 errors)"
    done
done
while read -r id; do
    shoal 1 txn --id "$id" add >/dev/null || fail "a late retry of $id fails"
done <committed
for space in a b c; do
    [ "$(shoal 1 kv get $space n)" -eq "$(wc -l <committed)" ] || fail "space $space: a transaction was lost or repeated"
done
ok "$(wc -l <committed) transactions applied once each; $(grep -c 8 retried) attempts had an unknown outcome"
