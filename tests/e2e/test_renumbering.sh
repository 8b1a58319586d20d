#!/bin/sh
# Machines get other addresses while their nodes run, nodes are started before their machine has one, and there are
# machines that only IPv6 reaches, that are known by a name, or that nobody can dial.
#
# It needs network namespaces, and these need root.
. "$(dirname "$0")/lib.sh"

hub=shoal-$$-hub

own_network "$hub"

at_end() {
    local n
    for n in 1 2 3 4 hub; do
        ip netns del "shoal-$$-$n" 2>/dev/null
        rm -rf "/etc/netns/shoal-$$-$n"
    done
    rmdir /etc/netns 2>/dev/null
}

renumber() { # N [ADDRESS]: the machine is at this one alone, or at none
    ip -n "shoal-$$-$1" addr flush dev eth0
    case ${2:-} in
    '') ;;
    *:*) ip -n "shoal-$$-$1" addr add "$2/64" dev eth0 nodad || fail "no address" ;;
    *) ip -n "shoal-$$-$1" addr add "$2/24" dev eth0 || fail "no address" ;;
    esac
}

plug_in() { # N
    ip netns add "shoal-$$-$1" &&
        ip -n "$hub" link add "port$1" type veth peer name eth0 netns "shoal-$$-$1" &&
        ip -n "$hub" link set "port$1" master bridge0 up &&
        ip -n "shoal-$$-$1" link set eth0 up &&
        ip -n "shoal-$$-$1" link set lo up &&
        renumber "$1" "10.77.0.$1"
}

# In place of the one that puts nodes on loopback.
launch() { # N [ARGUMENT...]
    local node=$1
    shift
    : >"$work/$node.out"
    ip netns exec "shoal-$$-$node" "$SHOAL" node -d "$work/$node" "$@" \
        </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

listed_at() { # N MEMBER HOST: what node N's table says of a member
    [ "$(status_json "$1" ".members[] | select(.node == $2) | .addr")" = "$3:7440" ]
}

all_healthy() {
    local n
    for n in 1 2 3; do
        HEALTHY_LIMIT=20 await_healthy "$n" 3
    done
}

ip -n "$hub" link add bridge0 type bridge && ip -n "$hub" link set bridge0 up || fail "no bridge"
plug_in 1 && plug_in 2 && plug_in 3 || fail "no network"
random_file "$work/file" 4600
swarm 3 --arcs 16

# --- live ---------------------------------------------------------------------------------------------------------------

renumber 2 10.77.0.12
wait_for 15 "the new address in the table" listed_at 1 2 10.77.0.12
all_healthy
put 2 "$work/file" live || fail "cannot store"
ok "a machine gets another address while its node runs"

renumber 1 10.77.0.11
renumber 3 10.77.0.13
wait_for 30 "the new addresses in the table" listed_at 2 3 10.77.0.13
all_healthy
must_be_same 3 live "$work/file"
ok "two of three do so at once"

# --- before there is one ------------------------------------------------------------------------------------------------

stop_node 1
renumber 1
launch 1
sleep 2
! grep -q '127\.0\.0\.1' "$work/1.out" || fail "a node takes itself for one on loopback"
renumber 1 10.77.0.21
await 1
wait_for 15 "the new address in the table" listed_at 2 1 10.77.0.21
all_healthy
ok "a node that starts before its machine has an address is found when it has one"

# --- by name ------------------------------------------------------------------------------------------------------------

called() { # HOST: what node 2 is called is there
    for n in 1 2 3; do
        mkdir -p "/etc/netns/shoal-$$-$n"
        echo "$1 two.test" >"/etc/netns/shoal-$$-$n/hosts"
    done
}

stop_node 2
called 10.77.0.12
kill_nodes 1 3 # a program sees the names that were there when it was started
launch 1
launch 2 --listen two.test:7440
launch 3
await 1 2 3
wait_for 15 "the name in the table" listed_at 1 2 two.test
all_healthy
ok "a node that listens on a name is known by it"

# --- IPv6 alone ---------------------------------------------------------------------------------------------------------

kill_nodes 1 2 3
for n in 1 2 3; do
    renumber $n "fd77::$n"
done
launch 1
launch 2
launch 3
await 1 2 3
wait_for 15 "the new address in the table" listed_at 1 2 "[fd77::2]"
all_healthy
must_be_same 2 live "$work/file"
ok "machines that only IPv6 reaches, of which none knows where the others are, find each other"

ip -n "shoal-$$-2" addr change fd77::2/64 dev eth0 nodad preferred_lft 0 || fail "no deprecated address"
ip -n "shoal-$$-2" addr add fd77::12/64 dev eth0 nodad || fail "no address"
wait_for 30 "the preferred address in the table" listed_at 1 2 "[fd77::12]"
all_healthy
ok "a node gives up a deprecated address, although that still works"

kill_nodes 1 2 3
for n in 1 2 3; do
    renumber $n "10.77.0.3$n"
done
launch 1
launch 2
launch 3
await 1 2 3
all_healthy
ok "and so they do with IPv4"

# --- behind a router ----------------------------------------------------------------------------------------------------

unreachable='--listen 127.0.0.1:7440 --advertise none' # loopback of a namespace, which nobody else is in
stop_node 3
launch 3 $unreachable
await 3
listed_as_none() {
    [ "$(status_json 1 ".members[] | select(.node == 3) | .addr")" = none ]
}
wait_for 15 "what the table says of it" listed_as_none
all_healthy
random_file "$work/large" 3000000
put 3 "$work/large" large || fail "cannot store"
kill_nodes 2
must_be_same 1 large "$work/large"
must_be_same 3 large "$work/large"
put 3 "$work/file" 'one of two' || fail "cannot store with what is left of a majority"
launch 2
await 2
all_healthy
must_be_same 2 'one of two' "$work/file"
ok "a node that nobody can dial holds data, and counts for a majority"

plug_in 4 && renumber 4 10.77.0.34 || fail "no network"
wait_for 15 "an address for the ticket" listed_at 3 1 10.77.0.31
ticket=$("$SHOAL" invite -d "$work/3") || fail "it cannot invite"
launch 4 $unreachable --join "$ticket"
await 4
await_healthy 4 4
must_be_same 4 large "$work/large"
ok "a second such node joins"
