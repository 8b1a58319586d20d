#!/bin/sh
# Three machines whose default routes lead to separate LANs, and which share only a VPN. They must not depend on their
# founder. It needs root and network namespaces.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/nat.sh
. "$e2e/nat.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"

at_end() {
    remove_namespaces
}

launch() { # N [ARGUMENT...]
    local node="$1"
    shift
    : >"$work/$node.out"
    ip netns exec "$net-$node" "$SHOAL" node -d "$work/$node" "$@" </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

# The hub is the VPN. Every machine also has the same address for its containers.
add_machine() { # N
    add_namespace "lan$1" && add_bridge "lan$1" && attach "$1" "lan$1" "192.168.$1.2" &&
        ip -n "$net-$1" route add default via "192.168.$1.1" &&
        add_bridge "$1" && ip -n "$net-$1" addr add 172.17.0.1/16 dev bridge0 &&
        ip -n "$net-hub" link add "to-$1" type veth peer name vpn0 netns "$net-$1" &&
        ip -n "$net-hub" link set "to-$1" master bridge0 up &&
        ip -n "$net-$1" addr add "10.78.0.$1/24" dev vpn0 && ip -n "$net-$1" link set vpn0 up
}

lists_in_vpn() { # COUNT
    [ "$(status_json 1 '[.members[] | select(.addr | startswith("10.78."))] | length')" = "$1" ]
}

add_namespace hub 2>/dev/null || skip 'network namespaces need root'
add_bridge hub || skip 'the kernel has no bridges'
for n in 1 2 3; do
    add_machine "$n" || fail "no network"
done
need_previous
random_file "$work/file" 300000

found 1 --arcs 4
refused 1 'through 10.78.0.1:7440: the swarm runs a newer' "an old node finds the founder" \
    ip netns exec "$net-3" "$old" node -d "$work/old" --join "$(shoal 1 invite)"
expect 0 "an old client logs in over the VPN" env HOME="$work" XDG_CONFIG_HOME="$work/config" \
    ip netns exec "$net-2" "$old" login "$(shoal 1 invite --client)"
ip -n "$net-3" link set vpn0 down
run ip netns exec "$net-3" "$new" node -d "$work/blocked" --advertise 192.168.3.2:7440 --join "$(shoal 1 invite)"
grep -q 'the node is unreachable' "$work/stderr" || fail "a node that dials itself says: $(cat "$work/stderr")"
ip -n "$net-3" link set vpn0 up
join 2 1
join 3 1
! grep 'behind NAT\|unreachable at its' "$work"/[123].log || fail "the join has not begun with the VPN"
wait_for 90 "three addresses in the VPN" lists_in_vpn 3
await_healthy 1 3
ok "nodes join with a ticket alone"

kill_nodes 1 2
start 2
grep -q ' at 10.78.0.2:' "$work/2.out" || fail "a restart forgets the address: $(cat "$work/2.out")"
wait_for 60 "a put without the founder" put 2 "$work/file" file >/dev/null
must_be_same 3 file "$work/file"
ok "they do not depend on the founder"
