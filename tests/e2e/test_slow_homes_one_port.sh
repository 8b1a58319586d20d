#!/bin/sh
# Three homes of which only the first is reachable, and only by IPv6. The advice for that swarm works, also after its loss.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

advises_router() { # N
    shoal "$1" status | grep -qe '--advertise router'
}

invites() { # N
    shoal "$1" invite >"$work/ticket" 2>>"$work/invite.log"
}

build_home 1 ipv6
build_home 2 ipv6
build_home 3 ipv6 nat-pmp
open_ipv6_port 1
found 1 --arcs 4
join 2 1
join 3 1
await_healthy 3 3
share_file 2 3
ok "two homes join over IPv6"

wait_for 60 "the status names the option" advises_router 3
stop_node 3
start 3 --advertise router
await_tolerance
ok "the option that the status names makes a second home reachable"

stop_node 3
start 3
wait_for 180 "the status names the option again" advises_router 2
disconnect_home 1
kill_nodes 1
forward_port 2
stop_node 2
stop_node 3
launch 2 --advertise "$(outer_host 2):7440"
launch 3 --peer "$(outer_host 2):7440"
await 2 3
share_file 3 2
wait_for 60 "a ticket" invites 2
build_home 4
start 4 --join-file "$work/ticket"
ok "after the loss of the only reachable home, another one takes over, and admits a new box"
