#!/bin/sh
# --advertise router on single nodes, with miniupnpd: the mapping from its creation to its removal.
# shellcheck disable=SC2015 # 'fail' is meant to run if any of the commands before it fails
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/homes_lib.sh
. "$e2e/homes_lib.sh"

own='7440 192.168.1.2:7440'

mapper_of() { # N
    pgrep -P "$(pid_of "$1")" -x shoal-router
}

has_ended() { # PID: of a process that is no child of the test
    ! grep -qs '^State:.[^Z]' "/proc/$1/status"
}

invite_on_terminal() { # N
    SHELL=/bin/sh script -qec "'$SHOAL' invite -d '$work/$1'" /dev/null </dev/null >"$work/invitation"
}

build_home 1 nat-pmp
build_home 2 pcp
build_home 3 upnp
build_home 4 nat-pmp pcp upnp
build_home 5 nat-pmp pcp upnp carrier

# --- without the option -----------------------------------------------------------------------------------------------

for listen in 127.0.0.1:7440 :0; do
    refused 2 'use --listen :7440' "the option contradicts --listen $listen" \
        inside 4 "$SHOAL" node -d "$work/4" --advertise router --listen "$listen"
done
refused 2 'join with a ticket' "the option contradicts --peers" \
    inside 4 env SHOAL_SWARM_SECRET="$(openssl rand -hex 32)" "$SHOAL" node -d "$work/4" --advertise router --peers a,b
refused 2 'only a node' "the mapper does not run by hand" inside 4 "$SHOAL" __router 7440 </dev/null

found 4 --arcs 1 --replicas 1
invite_on_terminal 4
grep -q 'only private addresses.*--advertise router' "$work/invitation" || fail "invite prints: $(cat "$work/invitation")"
refused 1 '--advertise router' "a failed join names the option" \
    inside 5 "$SHOAL" node -d "$work/5" --join "$(shoal 4 invite)"
! mapper_of 4 || fail "a node without the option has a mapper"
stop_node 4
[ "$(requests_to_router 4) $(requests_to_router 5)" = '0 0' ] || fail "a node without the option sends to its router"
ok "without the option, no packet goes to a router"

start 4 --advertise router --listen :7440
[ "$(requests_to_router 4)" -gt 0 ] || fail "the router does not count its requests"
invite_on_terminal 4
! grep 'only private' "$work/invitation" || fail "the ticket lacks the outer address"
join 5 4 --advertise router
logs 5 "the router has no public address"
maps 5 '' || fail "a router behind a carrier's NAT has a mapping"
ok "with the option, the join works, also from behind a carrier's NAT"
stop_node 5

# --- the mapper -------------------------------------------------------------------------------------------------------

mapper=$(mapper_of 4) || fail "the node has no mapper"
! grep -E 'natpmp|miniupnpc' "/proc/$(pid_of 4)/maps" || fail "the node has loaded the libraries"
grep -q miniupnpc "/proc/$mapper/maps" || fail "the mapper has not loaded the libraries"
! grep -F "$work/4" "/proc/$mapper/maps" || fail "the mapper has the node's memory"
! readlink "/proc/$mapper/fd/"* | grep -F "$work/4" || fail "the mapper has a file of the node"
kill -TERM "$mapper"
restart_router 4
wait_for 120 "the mapping returns" maps 4 "$own"
[ "$(mapper_of 4)" = "$mapper" ] || fail "the mapper does not leave a signal to the node"

# The node has its own mounts, so this hides the library from no other process.
library=$(awk '/libnatpmp/ { print $NF; exit }' "/proc/$mapper/maps")
nsenter --target "$(pid_of 4)" --mount mount --bind /dev/null "$library" || fail "cannot hide $library"
kill -KILL "$mapper"
logs 4 'cannot load miniupnpc or libnatpmp; install'
restart_router 4
nsenter --target "$(pid_of 4)" --mount umount "$library"
wait_for 120 "the mapping returns" maps 4 "$own"
mapper=$(mapper_of 4)
kill_nodes 4
wait_for 60 "the mapper ends with its node" has_ended "$mapper"
maps 4 '' || fail "the mapping of a killed node stays"
ok "a separate process has the libraries, is replaced if it dies or lacks one, and ends with the node"

# --- each protocol ----------------------------------------------------------------------------------------------------

for home in 1:NAT-PMP 2:PCP 3:UPnP; do
    n=${home%:*}
    found "$n" --arcs 1 --replicas 1 --advertise router
    logs "$n" "the router forwards $(outer_host "$n"):7440 to this node (${home#*:})"
    maps "$n" "$own" || fail "router $n has the mappings $(mappings "$n")"
    restart_router "$n"
    change_address "$n"
done
for n in 1 2 3; do
    logs "$n" "the router forwards $(outer_host "$n"):7440 to this node"
    maps "$n" "$own" || fail "router $n has the mappings $(mappings "$n") after its restart"
done
ok "each protocol maps the port, and again after a restart with a new address"

for n in 1 2 3; do
    add_to_home "1$n" "$n" 192.168.1.3 || fail "no network"
    found "1$n" --arcs 1 --replicas 1 --advertise router
    logs "1$n" "the router forwards $(outer_host "$n"):"
    mappings "$n" | grep -qx "$own" && mappings "$n" | grep -q ' 192.168.1.3:7440$' ||
        fail "two machines of home $n have the mappings $(mappings "$n")"
done
found 3b --arcs 1 --replicas 1 --advertise router --listen :8440
logs 3b "the router forwards $(outer_host 3):9440"
stop_node 3b
ok "a node takes another port if its own is taken"

for n in 1 2 3; do
    stop_node "1$n"
    maps "$n" "$own" || fail "a stop leaves router $n with the mappings $(mappings "$n")"
    stop_node "$n"
    maps "$n" '' || fail "a stop leaves router $n with the mappings $(mappings "$n")"
done
ok "a stop removes the node's mapping, and no other"
