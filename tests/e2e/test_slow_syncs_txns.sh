#!/bin/sh
# Each sync of one node of five takes 3 s, and another dies amid transactions. Their keys are released, and each is
# applied wholly or not at all. The time is only printed. With REPLICAS=3, some quorums need the slow disk.
. "$(dirname "$0")/lib.sh"
. "$e2e/stalled_lib.sh"
. "$e2e/slow_syncs_lib.sh"

# transfer_forever FROM TO
transfer_forever() {
    while printf '{"space": "s%s", "then": [{"add": "n", "by": -1}, {"space": "s%s", "add": "n", "by": 1}]}' "$1" "$2" |
        shoal 4 txn >/dev/null 2>&1; do
        : >"$work/transferred$1"
    done
}

is_known_as_slow() {
    begin_writes 1
    await_writes
    status_has 1 '^ok.* slow disk' && [ "$(led_by 2)" -eq 0 ]
}

slow_swarm 5 --arcs 16 --replicas "${REPLICAS:-5}"
slow_syncs "$work/2" 3000
wait_for 90 "a slow node without leaderships" is_known_as_slow
for from in $(seq 1 2 "$SPACES"); do
    transfer_forever "$from" $((from + 1)) &
    pids="$pids $!"
done
for from in $(seq 1 2 "$SPACES"); do
    wait_for 90 "a transfer from space $from" test -e "$work/transferred$from"
done

kill_nodes 4
since=$(now)
begin_writes 1
await_writes
ok "all keys can be written $((($(now) - since) * 10)) ms after the death of a node"
rm "$HANG_DISK"

for from in $(seq 1 2 "$SPACES"); do
    sum=$(($(shoal 1 kv get "s$from" n) + $(shoal 1 kv get "s$((from + 1))" n)))
    [ "$sum" -eq 0 ] || fail "a transfer from space $from is applied in part"
done
ok "no transaction is applied in part"
