#!/bin/sh
# Three homes whose owners forward ports by hand. The nodes must find their outer addresses without a router's help.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/three_homes_lib.sh
. "$e2e/three_homes_lib.sh"

at_end() {
    remove_namespaces
    rm -rf "/etc/netns/$net"-*
    rmdir /etc/netns 2>/dev/null
}

# Stands in for dynamic DNS. A node sees a change of the file, but not a new file.
publish_names() {
    local n
    for n in 1 2 3; do
        mkdir -p "/etc/netns/$net-$n"
        printf '%s first.test\n%s second.test\n' "$(outer_host 1)" "$(outer_host 2)" >"/etc/netns/$net-$n/hosts"
    done
}

await_addresses() {
    local n
    for n in 1 2; do
        wait_for 180 "the outer address of home $n is listed" lists_outer_address 3 "$n"
    done
    await_tolerance
}

renumber_in_turn() {
    local n
    for n in 1 2 1 2; do
        change_address "$n"
        share_file "$n" 3
        await_addresses
    done
}

may_not_stop() { # N MEMBER [CAUSE]
    ! shoal "$1" ok-to-stop "$2" >"$work/refusal" 2>&1 && grep -q "${3:-is the only relay}" "$work/refusal"
}

restart() { # N [OPTION...]
    stop_node "$1"
    start "$@"
}

build_home 1
build_home 2
build_home 3
publish_names
forward_port 1
found 1 --arcs 4 --advertise "$(outer_host 1):7440"
join 2 1
join 3 1
await_healthy 3 3
wait_for 60 "the only relay may not stop" may_not_stop 3 1

forward_port 2
await_addresses
ok "a forward takes effect without an option or a restart"
renumber_in_turn
ok "both homes get new addresses in turn"

close_port 2
wait_for 60 "ok-to-stop notices the closed port" may_not_stop 3 1
close_port 1
wait_for 60 "ok-to-stop notices that no port is open" may_not_stop 3 3 'no relay accepts connections'
forward_port 1
forward_port 2
await_addresses
ok "a port that has closed does not count, although its sessions are open"

restart 1 --advertise "$(outer_host 1):7440"
restart 2 --advertise "$(outer_host 2):7440"
await_addresses
renumber_in_turn
ok "so they do if both nodes name their addresses"
restart 1 --advertise 11.78.0.11:7440
share_file 1 3
await_addresses
ok "a node restarts with an address that is outdated"

publish_names
for n in 1 2 3; do
    restart "$n" --peer first.test:7440 --peer second.test:7440
    await_tolerance
done
change_address 1
change_address 2
publish_names
share_file 3 1
await_addresses
ok "with dynamic DNS, both addresses may change at once"

for n in 1 2 3; do
    [ "$(requests_to_router "$n")" = 0 ] || fail "node $n has sent to its router"
done
ok "no packet has gone to a router"
