#!/bin/sh
# Nodes that have all got other addresses find each other by the records of a domain, which name where they are now.
#
# It needs a network namespace, with a name server of its own, and that needs root.
. "$(dirname "$0")/lib.sh"

space=shoal-$$-records

own_network "$space"

at_end() {
    ip netns del "$space" 2>/dev/null
    rm -rf "/etc/netns/$space"
    rmdir /etc/netns 2>/dev/null
}

# In place of the one that puts nodes on loopback of this machine: here every port is free.
launch() { # N [ARGUMENT...]
    local node=$1
    shift
    : >"$work/$node.out"
    ip netns exec "$space" "$SHOAL" node -d "$work/$node" --listen "127.0.0.1:$first_port$node" "$@" \
        </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

hears() { # N COUNT
    [ "$("$SHOAL" peers -d "$work/$1" --json | jq 'map(select(.heard)) | length')" -eq "$2" ]
}

ip -n "$space" link set lo up && mkdir -p "/etc/netns/$space" &&
    echo 'nameserver 127.0.0.1' >"/etc/netns/$space/resolv.conf" || fail "no network"
random_file "$work/file" 4600
first_port=700
swarm 3 --arcs 16
put 1 "$work/file" before || fail "cannot store"

kill_nodes 1 2 3
first_port=800
for n in 1 2 3; do
    launch $n --peer swarm.test
done
sleep 2
hears 1 0 || fail "somebody is found by nothing"
ok "all have moved, and nobody knows where to"

# One record leads nowhere, and one to a host without an address.
ip netns exec "$space" dnsmasq --keep-in-foreground --conf-file=/dev/null --user=root --pid-file= --no-resolv --no-hosts \
    --listen-address=127.0.0.1 --bind-interfaces --host-record=here.test,127.0.0.1 \
    --srv-host=_shoal._tcp.swarm.test,here.test,8001 --srv-host=_shoal._tcp.swarm.test,here.test,8002 \
    --srv-host=_shoal._tcp.swarm.test,here.test,8003 --srv-host=_shoal._tcp.swarm.test,here.test,9 \
    --srv-host=_shoal._tcp.swarm.test,nowhere.test,8001 >"$work/server.log" 2>&1 &
pids="$pids $!"
for n in 1 2 3; do
    HEALTHY_LIMIT=60 await_healthy $n 3
done
must_be_same 3 before "$work/file"
ok "they find each other by the records of a domain"

for n in 1 2 3; do
    wait_for 20 "the others, in what node $n hears" hears $n 2
done
! "$SHOAL" peers -d "$work/1" --json | jq -r '.[].tried' | grep -q swarm.test || fail "a domain is taken for an address"
ok "and know each other's addresses then"

refused 2 'a domain with SRV records' "a domain that can be none" \
    "$SHOAL" node -d "$work/1" --peer 'no domain'
