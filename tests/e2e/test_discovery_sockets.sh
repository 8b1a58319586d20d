#!/bin/sh
# The UDP sockets for discovery follow --listen and --discovery.
# shellcheck shell=dash disable=SC2015 # the last command of such a list ends the test
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

ip link add lan type veth peer name other && ip link set lan up && ip link set other up &&
    ip address add 10.9.0.1/24 dev lan && ip address add 10.9.0.2/24 dev lan &&
    ip address add 10.8.0.1/24 dev other || skip 'veth interfaces cannot be made'

binds() { # EXPECTED OPTION...
    local expected="$1" bound
    shift
    start 1 "$@"
    bound=$(ss -Huln4 | awk '{ print $4 }')
    [ "$bound" = "$expected" ] || fail "$*: UDP is bound at '$bound', not at '$expected'"
    [ -n "$expected" ] || [ -z "$(ss -Huln6)" ] || fail "$*: UDP is bound for IPv6"
    ok "$*: UDP at '$bound'"
}

has_joined() { # INTERFACE
    ip maddress show dev "$1" | grep -q 239.255.74.40
}

"$SHOAL" init -d "$work/1" --arcs 4 >/dev/null || fail "no swarm is founded"
binds '' --listen 127.0.0.1:7001
kill_nodes 1
binds 0.0.0.0:7440 --listen 0.0.0.0:7001
kill_nodes 1
binds '' --listen 0.0.0.0:7001 --discovery off
kill_nodes 1
binds 239.255.74.40:7440 --listen 10.9.0.1:7001
wait_for 10 "the group is joined on the listener's interface" has_joined lan
! has_joined other || fail "the group is joined on another interface"

echo 7002 >"$work/2.port"
join 2 1 --listen 10.9.0.2:7002
await_healthy 1 2
kill_nodes 1 2
launch 1 --listen 10.9.0.1:7101
launch 2 --listen 10.9.0.2:7102
await_healthy 1 2
ok "nodes that listen on specific addresses find each other after both have moved"
