#!/bin/sh
# Options of `shoal node` at a restart: --arcs and --replicas must match, and a changed --zone or --capacity takes effect.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

node_2_has() { # ZONE CAPACITY_MIB: as node 1 knows it
    [ "$(status_json 1 '.members[] | select(.node == 2) | "\(.zone) \(.capacity / 1048576)"')" = "$1 $2" ]
}

applied() { # SETTINGS
    grep -q "applied the changed options: $1\$" "$work/2.log"
}

restart_2() { # OPTION...
    stop_node 2
    : >"$work/2.log"
    start 2 "$@"
}

found 1 --arcs 4
join 2 1 --arcs 4 --replicas 3 --zone attic --capacity 64MiB
await_healthy 1 2
stop_node 2
refused 1 'arcs 8 does not match.*arcs 4' "another number of arcs" shoal 2 node --listen 127.0.0.1:0 --arcs 8
refused 1 'replicas 5 does not match.*replicas 3' "another number of replicas" shoal 2 node --listen 127.0.0.1:0 --replicas 5

start 2 --arcs 4 --replicas 3 --zone barn --capacity 512MiB
wait_for 60 "changed options take effect" node_2_has barn 512
wait_for 60 "the change is logged" applied "zone=barn capacity=536870912"
ok "changed options take effect"

expect 0 "the zone is set" shoal 1 set 2 zone=cellar
restart_2 --zone barn --capacity 32MiB
wait_for 60 "only the changed option is applied" applied "capacity=33554432"
wait_for 60 "the zone stays as it was set" node_2_has cellar 32
ok "an unchanged option does not undo 'shoal set'"

# A swarm of two has no quorum while node 1 is down.
stop_node 1
restart_2 --zone garage --capacity 32MiB
kill_nodes 2
! applied "zone=garage" || fail "a change was committed without a quorum"
start 2 --zone garage --capacity 32MiB
start 1
wait_for 60 "the pending change is committed" node_2_has garage 32
ok "a change made without a quorum survives a crash"
