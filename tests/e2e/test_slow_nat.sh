#!/bin/sh
# One reachable node and four behind separate NAT routers (nftables), none of them started with --advertise.
#
# It needs root, network namespaces and nft.
# shellcheck disable=SC2015 # 'fail' is meant to run if any of the commands before it fails
. "$(dirname "$0")/lib.sh"
. "$e2e/nat.sh"

at_end() {
    remove_namespaces
}

add_internet 2>/dev/null || skip 'NAT between network namespaces needs root and nftables'

launch() { # N [ARGUMENT...]
    local node="$1"
    shift
    : >"$work/$node.out"
    ip netns exec "$net-$node" "$SHOAL" node -d "$work/$node" "$@" </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

peer() { # N OTHER FILTER: applies the filter to the row of node OTHER in the peers of node N
    shoal "$1" peers --json | jq -r --arg name "n$2" ".[] | select(.name == \$name) | $3"
}

has_path() { # N OTHER PATH
    [ "$(peer "$1" "$2" 'select(.heard) | .path')" = "$3" ]
}

relayed_by() { # N OTHER RELAY
    [ "$(peer "$1" "$2" 'select(.heard) | .relay')" = "$(member_number "$3")" ]
}

metric() { # N NAME
    shoal "$1" metrics | awk -v name="shoal_$2" '$1 == name { print $2 }'
}

add_public 1 && add_public 6 && add_home 2 && add_home 3 && add_home 4 && add_home 5 || fail "no network"
random_file "$work/file" 6000000

# --- joining ------------------------------------------------------------------------------------------------------------

found 1 --arcs 16 --name n1
for n in 2 3 4 5; do
    launch "$n" --name "n$n" --join "$(shoal 1 invite)"
done
await 2 3 4 5
for n in 1 2 3 4 5; do
    await_healthy "$n" 5
done
for n in 2 3 4 5; do
    grep -q 'continuing as a node behind NAT' "$work/$n.log" || fail "node $n does not log that it is behind NAT"
done
has_path 2 1 direct && has_path 1 2 callback && has_path 2 3 relayed && relayed_by 2 3 1 || fail "wrong paths"
shoal 2 peers | grep -q 'n3 .*relayed through node 1$' || fail "peers does not show the relay"
ok "four nodes behind separate NATs join one reachable node"

put 2 "$work/file" first || fail "cannot store"
for n in 1 3 4 5; do
    must_be_same "$n" first "$work/file"
done
[ "$(metric 1 relay_circuits)" -ge 12 ] && [ "$(metric 1 'relayed_bytes_total{lane="bulk"}')" -gt 1000000 ] &&
    [ "$(metric 2 members_relayed)" -eq 3 ] || fail "the metrics do not show the relayed traffic"
ok "a file stored through one of them is read through all others"

shoal 2 status | grep -q 'only relay' || fail "status does not name the only relay"
refused 1 'only relay' "the only reachable node may not stop" shoal 2 ok-to-stop 1
refused 1 'only relay' "or be drained" shoal 2 drain 1

# --- a node behind NAT dies ---------------------------------------------------------------------------------------------

kill_nodes 3
random_file "$work/second" 3000000
put 4 "$work/second" second || fail "cannot store without node 3"
must_be_same 5 first "$work/file"
launch 3
await 3
await_healthy 3 5
must_be_same 3 second "$work/second"
ok "a node behind NAT is killed, and returns without options"

# --- the relay dies -----------------------------------------------------------------------------------------------------

join 6 2 --name n6
await_healthy 2 6
wait_for 20 "a session with the second reachable node" has_path 6 3 callback
relayed_by 2 3 1 || fail "node 1 is not the relay in use"
kill_nodes 1
wait_for 20 "the second relay" relayed_by 2 3 6
put 2 "$work/file" third || fail "cannot store without the first relay"
must_be_same 3 third "$work/file"
must_be_same 5 second "$work/second"
launch 1
await 1
await_healthy 1 6
ok "the relay in use is killed, and a second reachable node takes over"

# --- a direct path ------------------------------------------------------------------------------------------------------

kill_nodes 5
ip netns del "$net-5" && namespaces=$(echo "$namespaces" | sed "s/ $net-5\\b//") &&
    add_to_home 5 4 192.168.1.3 || fail "no network"
launch 5
await 5
wait_for 30 "a direct path within one home" has_path 4 5 direct
wait_for 30 "a direct path back" has_path 5 4 direct
await_healthy 5 6
has_path 5 2 relayed || fail "another home is not relayed"
[ "$(status_json 1 '[.members[] | select(.addr == "none")] | length')" = 4 ] || fail "a private address is published"
ok "two nodes in one home connect directly"
