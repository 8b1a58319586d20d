#!/bin/sh
# A link drops large packets, during a join and under a member. The status names the MTU, a spare node takes over, and
# the advised remedy works. Each node has its own network namespace, which needs root.
. "$(dirname "$0")/lib.sh"
. "$e2e/nat.sh"
. "$e2e/stalled_lib.sh"

at_end() {
    remove_namespaces
}

launch() { # N [ARGUMENT...]
    machine=$1
    shift
    : >"$work/$machine.out"
    ip netns exec "$net-$machine" "$SHOAL" node -d "$work/$machine" --host "machine-$machine" --out-after 5s "$@" \
        </dev/null >>"$work/$machine.out" 2>>"$work/$machine.log" &
    echo $! >"$work/$machine.pid"
    pids="$pids $!"
}

# The port of a bridge drops larger packets without an ICMP message.
narrow_port() { # N
    ip -n "$net-hub" link set "to-$1" mtu 1400
}

lower_mtu() { # N
    ip -n "$net-$1" link set eth0 mtu 1400
}

# A node that has got through its join may see no broken session itself, and learns the cause from the others.
names_mtu() { # N
    grep -q MTU "$work/$1.log" || status_has "$1" '^degraded.*loses large messages.*MTU'
}

# Node 3 has the lower MTU, so node 4 can fetch its chunks from there. Only further traffic then shows the fault.
is_noticed() {
    grep -q 'node 4 connects' "$work/1.log" && return
    store_file more
    sleep 2
    false
}

add_internet 2>/dev/null || skip 'network namespaces need root'
for n in 1 2 3 4; do
    # Packets that await segmentation would pass any MTU.
    { add_public "$n" && ip -n "$net-$n" link set eth0 gso_max_segs 1; } || fail "cannot create machine $n"
done
swarm 2 --arcs 8
store_file old

narrow_port 3
launch 3 --join "$(shoal 1 invite)"
wait_for 120 "the cause in the status" status_has 1 '^degraded.*node 3 loses large messages.*MTU'
must_not_mislead
! grep 'survives the loss' "$work/status" || fail "the status counts on the new node"
wait_for 120 "the cause on the new node" names_mtu 3
ok "a join over the link names its cause: $(head -n 1 "$work/status")"
lower_mtu 3
HEALTHY_LIMIT=180 await_healthy 1 3
ok "a lower MTU completes the join"

join 4 1
await_healthy 1 4
narrow_port 4
store_file new
wait_for 180 "the warning about node 4" is_noticed
must_be_replaced 'loses large messages.*MTU' 0
kill_nodes 3
must_be_same 2 files/old "$work/old"
must_be_same 2 files/new "$work/new"
ok "a member behind the link is replaced, and the swarm survives another loss"
start 3
lower_mtu 4
must_return
ok "it returns with a lower MTU"
