#!/bin/sh
# Clients use three etcd gateways while nodes and gateways are killed, frozen and partitioned. Their history is
# linearizable, and no watch loses, repeats or reorders an event. The first of ETCD_ROUNDS (default 1) rounds has each
# fault at the leader, and later rounds at the other machines in turn.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"
# shellcheck source=tests/e2e/etcd_faults.sh
. "$e2e/etcd_faults.sh"

need_namespaces
build_go_tests
start_cluster
background clients "$work/etcd.test" -test.v -test.run TestHistory -seed "$seed" -gateways "$gateways"
clients=$!
wait_for 60 'the clients' grep -qs '^ready:' "$work/clients.log"
for round in $(seq "${ETCD_ROUNDS:-1}"); do
    for kind in $faults; do
        fault "$kind" $((round - 1))
    done
done
signal TERM "$clients"
wait "$clients" || fail "the history with SEED=$seed"
ok "$(sed -n 's/^ *history_test.go:[0-9]*: //p' "$work/clients.log")"
