#!/bin/sh
# --advertise router with the routers of odd_router.py. None of them stalls a node, and each remedy in the log works.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/homes_lib.sh
. "$e2e/homes_lib.sh"

start_odd_router() { # N KIND
    inside "r$1" nft flush chain inet router input
    ip netns exec "$net-r$1" python3 -B "$e2e/odd_router.py" "$2" >"$work/router$1.changes" 2>"$work/router$1.log" &
    echo $! >"$work/router$1.daemon"
    pids="$pids $!"
    wait_for 60 "router $1 listens" router_listens "$1"
}

changes_are() { # N TEXT
    [ "$(sort -u "$work/router$1.changes" | xargs)" = "$2" ] || fail "router $1 has made: $(cat "$work/router$1.changes")"
}

replace_router() { # N
    echo upnp >"$work/home$1.features"
    restart_router "$1"
}

random_file "$work/file" 100000
n=0
for kind in permanent manual private refusing silent slow endless nonsense full; do
    n=$((n + 1))
    build_home "$n"
    start_odd_router "$n" "$kind"
    "$SHOAL" init -d "$work/$n" --arcs 1 --replicas 1 >/dev/null || fail "node $n founds no swarm"
    launch "$n" --advertise router
done
for n in 1 2 3 4 5 6 7 8 9; do
    await "$n"
    put "$n" "$work/file" file >/dev/null || fail "node $n does not store"
    must_be_same "$n" file "$work/file"
done
ok "a node serves, whatever its router does"

logs 1 'the router forwards 203.0.113.7:7440'
stop_node 1
changes_are 1 'add 7440 0 delete 7440'
ok "a router with only permanent mappings gets one, until the node stops"

logs 2 'the router forwards 203.0.113.7:7440'
stop_node 2
changes_are 2 ''
ok "a forward that the router's owner has entered is used, and left as it is"

logs 3 'the router has no public address'
changes_are 3 'add PCP delete PCP'
ok "a router behind a carrier's NAT keeps no mapping"

logs 4 'the router refuses to forward a port; allow that'
logs 5 'no router responds to NAT-PMP, PCP or UPnP; enable one of them'
logs 9 'the router has no free port; delete'
for n in 4 5 9; do
    replace_router "$n"
done

logs 6 'no router responds'
wait_for 120 "a second request to the slow router" awk 'END { exit NR < 2 }' "$work/router6.changes"
stop_node 6
[ "$status" -eq 0 ] || fail "a node whose mapper hangs ends with status $status"
! ip netns pids "$net-6" | grep . || fail "a mapper that hangs outlives its node"
ok "a request that never ends is given up, and does not keep the node from stopping"

logs 7 'no router responds'
changes_are 7 sending
logs 8 'router'
! grep 'the router forwards' "$work/7.log" "$work/8.log" || fail "a node believes nonsense"
ok "endless and random responses are discarded"

for n in 4 5 9; do
    logs "$n" "the router forwards $(outer_host "$n"):7440"
done
ok "a router that refused, was silent or was full is used once it is configured, without a restart of the node"
