#!/bin/sh
# Random requests get the same responses from 'shoal etcd' as from a real etcd, by gRPC and by JSON. SEED repeats a run,
# and ETCD_ROUNDS (default 100) sets its length in rounds of 50 requests. The services for locks and elections also agree.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"

build_go_tests
start_etcd
swarm 1 --arcs 1 --replicas 1
start_gateway 1
go_tests TestDifferential -gateways "$(address_of 1)" -etcd "$etcd_address" -rounds "${ETCD_ROUNDS:-100}"
go_tests Service -gateways "$(address_of 1)" -etcd "$etcd_address"
go_tests 'EveryMethod|Password' -gateways "$(address_of 1)" -etcd "$etcd_address"
