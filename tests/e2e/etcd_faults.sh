# Three nodes in network namespaces, a gateway for each, and faults. Source lib.sh and etcd_lib.sh first.
# The gateways and their clients run on the loopback of the namespace that holds the nodes' bridge.
# shellcheck shell=dash
# shellcheck disable=SC2154,SC2034 # variables of the other files
# shellcheck source=tests/e2e/nat.sh
. "$e2e/nat.sh"
faults='kill_node kill_gateway freeze_node freeze_gateway partition kill_all'

at_end() {
    remove_namespaces
}

launch() { # N [ARGUMENT...]: replaces the function of lib.sh
    local node=$1
    shift
    : >"$work/$node.out"
    ip netns exec "$net-$node" "$SHOAL" node -d "$work/$node" --listen "10.78.0.$node:7440" "$@" \
        </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

need_namespaces() {
    { add_namespace hub && add_bridge hub && add_public 1 && add_public 2 && add_public 3; } 2>/dev/null ||
        skip 'network namespaces need root'
    inside="ip netns exec $net-hub"
}

# Sets $gateways to their addresses and $endpoints to their URLs, separated by commas.
start_cluster() {
    swarm 3 --arcs 1
    echo | put 1 - probe >/dev/null || fail 'a put'
    start_gateway 1
    start_gateway 2
    start_gateway 3
    gateways=$(address_of 1),$(address_of 2),$(address_of 3)
    endpoints=http://$(address_of 1),http://$(address_of 2),http://$(address_of 3)
    await_writes 1 2 3
}

await_writes() { # N...
    local n
    for n; do
        wait_for 60 "a write through gateway $n" http -o /dev/null -d '{"key": "cHJvYmU="}' "http://$(address_of "$n")/v3/kv/put"
    done
}

has_no_leader() { # N
    http "http://$(address_of "$1")/metrics" | grep -qx 'etcd_server_has_leader 0'
}

# The swarm has one arc, so the leader of a file also leads the space.
find_leader() {
    leader=$(stat_json 1 probe '.leader // empty') && [ -n "$leader" ]
}

# Holds a fault of machine N for two seconds after the others serve again.
hold() { # N
    await_writes $(($1 % 3 + 1))
    sleep 2
}

# fault KIND [OFFSET]: one of $faults on the leader's machine, or on one so many further. It returns after the recovery.
fault() {
    local n
    wait_for 60 'a leader' find_leader
    n=$(((leader + ${2:-0} - 1) % 3 + 1))
    case $1 in
    kill_node)
        kill_nodes "$n"
        hold "$n"
        start "$n"
        ;;
    kill_gateway)
        kill_nodes "g$n"
        hold "$n"
        start_gateway "$n"
        ;;
    freeze_node) freeze "$n" "$n" ;;
    freeze_gateway) freeze "g$n" "$n" ;;
    partition)
        ip -n "$net-hub" link set "to-$n" nomaster
        wait_for 60 "gateway $n without a leader" has_no_leader "$n"
        hold "$n"
        ip -n "$net-hub" link set "to-$n" master bridge0
        ;;
    kill_all)
        # The gateways get new requests and the end of their nodes at the same moment.
        signal STOP "$(pid_of g1)" "$(pid_of g2)" "$(pid_of g3)"
        kill_nodes 1 2 3
        signal CONT "$(pid_of g1)" "$(pid_of g2)" "$(pid_of g3)"
        for n in 1 2 3; do launch $n; done
        await 1 2 3
        ;;
    esac
    await_writes 1 2 3
    ok "recovered from $1 at offset ${2:-0} from the leader, node $leader"
}

freeze() { # PROCESS N
    signal STOP "$(pid_of "$1")"
    hold "$2"
    signal CONT "$(pid_of "$1")"
}
