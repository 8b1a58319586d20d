#!/bin/sh
# Three machines with firewalls, of which only the founder's has an open port. The test opens what the status names.
#
# It needs root, network namespaces and nft.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/nat.sh
. "$e2e/nat.sh"

at_end() {
    remove_namespaces
}

add_internet 2>/dev/null || skip 'firewalls in network namespaces need root and nftables'

launch() { # N [ARGUMENT...]
    local node="$1"
    shift
    : >"$work/$node.out"
    ip netns exec "$net-$node" "$SHOAL" node -d "$work/$node" --host "host$node" "$@" </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

open_port() { # N PORT
    ip netns exec "$net-$1" nft add rule inet wall input tcp dport "$2" accept || fail "cannot open port $2"
}

shows() { # N PATTERN
    shoal "$1" status >"$work/status"
    grep -q -- "$2" "$work/status"
}

await_status() { # N PATTERN
    until_true 90 shows "$@" || fail "node $1 does not show '$2': $(cat "$work/status")"
}

serves() { # N NAME
    must_be_same "$1" before "$work/file"
    put "$1" "$work/file" "$2" || fail "cannot store through node $1"
}

for n in 1 2 3 4 5 6; do
    add_public "$n" || fail "no network"
    ip netns exec "$net-$n" nft 'add table inet wall; add chain inet wall input { type filter hook input priority 0; policy drop; }
        add rule inet wall input ct state established,related accept' || fail "no firewall"
done
random_file "$work/file" 100000

# The second swarm has a port for each node.
for n in 1 4; do
    open_port "$n" 7440
    found "$n" --arcs 4
    put "$n" "$work/file" before || fail "cannot store"
done
launch 2 --join "$(shoal 1 invite)"
launch 5 --join "$(shoal 4 invite)" --listen '[::]:7445'
await 2 5
launch 3 --join "$(shoal 1 invite)"
launch 6 --join "$(shoal 4 invite)" --listen '[::]:7446'
await 3 6
grep -q 'at 10.78.0.2:7440: open that port' "$work/2.log" || fail "the join does not name the port"

for n in 1 2 3; do
    await_healthy "$n" 3
    await_status "$n" '^note: nodes 2 and 3 are behind a firewall or NAT, so node 1 is their only relay'
    await_status "$n" '^    open TCP port 7440 on nodes 2 and 3;'
    await_status "$n" 'is the only relay: open TCP port 7440 on nodes 2 and 3;'
done
refused 1 'open TCP port 7440 on nodes 2 and 3' "the founder may not stop" shoal 2 ok-to-stop 1

await_healthy 5 3
kill_nodes 4
await_status 5 'start node 1, .* or open TCP ports 7445 and 7446 on nodes 2 and 3'
ok "the status names the nodes and their ports, also after the founder's failure"

open_port 2 7440
open_port 3 7440
open_port 5 7445
open_port 6 7446
await_status 2 '^tolerance survives the loss of any one node'
! grep -q 'relay' "$work/status" || fail "a relay is still needed: $(cat "$work/status")"
kill_nodes 1
serves 2 after
must_be_same 3 after "$work/file"
ok "with those ports open, the swarm survives the founder's failure"

await_status 5 '^degraded'
serves 5 after
ok "opening them also ends an outage"

# The member table keeps the addresses of nodes whose firewalls close later.
start 1
for n in 2 3; do
    stop_node "$n"
    ip netns exec "$net-$n" nft insert rule inet wall input tcp dport 7440 drop || fail "cannot close the port"
    start "$n"
done
for n in 1 2; do
    await_status "$n" 'depend on one relay: open TCP port 7440 on nodes 2 and 3;'
done
ok "the status also names ports that were closed later"
