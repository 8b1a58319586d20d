#!/bin/sh
# One reachable node and two behind separate NAT routers upgrade from the previous release one at a time, with a hold and a
# rollback of the relay. Machine 4 is a remote client behind a third router. It needs root, network namespaces and nft.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/nat.sh"
. "$e2e/upgrade_lib.sh"
. "$e2e/mixed_clients_lib.sh"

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

run_remotely() { # NAME PROGRAM
    printf '#!/bin/sh\nexec ip netns exec "%s" "%s" "$@"\n' "$net-4" "$2" >"$1"
    chmod +x "$1"
}

is_relayed() {
    [ "$(shoal 2 peers --json | jq -r '.[] | select(.name == "n3" and .heard) | .path')" = relayed ]
}

check() { # WHAT
    local node
    for node in 1 2 3; do
        await_healthy $node 3
    done
    wait_for 60 "$1: the relay" is_relayed
    exchange "$old" -d2 "$new" -d3
    exchange "$new" -d2 "$old" -d3
    exchange ./remote-old -sremote "$new" -d2
    exchange ./remote-new -sremote "$old" -d3
    ok "$1"
}

add_internet 2>/dev/null || skip 'NAT between network namespaces needs root and nftables'
need_previous
add_public 1 || fail 'no network'
for n in 2 3 4; do
    add_home $n || fail 'no network'
done
run_remotely remote-old "$old"
run_remotely remote-new "$new"

SHOAL=$old
found 1 --arcs 4 --name n1
join 2 1 --name n2
join 3 1 --name n3
await_healthy 1 3
SHOAL=./remote-old prepare_clients 1
SHOAL=$new

restart_with "$new" 2
expect 0 'a hold through a node behind NAT' shoal 2 upgrade hold
check 'an old relay connects a new node and an old one'
restart_with "$new" 1
check 'so does a new relay'
restart_with "$new" 3
wait_for 60 'the hold on the last node' upgrade_shows 3 ".active == $previous_protocol and .state == \"held\""
restart_with "$old" 1
check 'the relay is rolled back, and connects two new nodes'
restart_with "$old" 2
restart_with "$new" 1
check 'a node behind NAT is rolled back'
refused 4 'node 2' 'finalize names it' shoal 3 upgrade finalize

restart_with "$new" 2
await_healthy 3 3
expect 0 'finalize through a node behind NAT' shoal 3 upgrade finalize
await_protocol "$newest_protocol" 1 2 3
check 'the upgrade is finalized'
