# The steps of a swarm in three homes, each of whose nodes has --advertise router. Read this file after lib.sh, and build
# the homes 1, 2 and 3. The first two must be able to map a port.
# shellcheck shell=dash
# shellcheck disable=SC2154 # lib.sh sets $e2e and $work
# shellcheck source=tests/e2e/homes_lib.sh
. "$e2e/homes_lib.sh"

files=0

lists_outer_address() { # N HOME
    [ "$(status_json "$1" ".members[] | select(.name == \"box$2\") | .addr")" = "$(outer_host "$2"):7440" ]
}

may_lose_any() { # N: the swarm promises to survive the loss of each node
    shoal "$1" ok-to-stop 1 && shoal "$1" ok-to-stop 2 && shoal "$1" ok-to-stop 3
} >"$work/ok-to-stop.log" 2>&1

await_recovery() {
    local n
    for n in 1 2 3; do
        has "$n" carrier || wait_for 180 "router $n maps the port" maps "$n" '7440 192.168.1.2:7440'
        has "$n" carrier || wait_for 180 "the outer address of home $n is listed" lists_outer_address 3 "$n"
    done
    for n in 1 2 3; do
        HEALTHY_LIMIT=180 await_healthy "$n" 3
    done
    wait_for 180 "any node may stop" may_lose_any 3
}

share_file() { # FROM TO
    files=$((files + 1))
    random_file "$work/file" 300000
    wait_for 120 "a put in home $1" put "$1" "$work/file" "file$files" >/dev/null 2>>"$work/put.log"
    wait_for 120 "a get in home $2" same "$2" "file$files" "$work/file"
}

form_swarm() {
    found 1 --arcs 4 --advertise router
    join 2 1 --advertise router
    join 3 1 --advertise router
    await_recovery
    share_file 3 1
    ok "three homes form a swarm"
}

lose_home() { # N
    ip -n "$net-$1" link set eth0 down
    kill_nodes "$1"
    share_file $(($1 % 3 + 1)) $((($1 + 1) % 3 + 1))
    ip -n "$net-$1" link set eth0 up
    ip -n "$net-$1" route add default via 192.168.1.1
    if has "$1" ipv6; then
        ip -n "$net-$1" addr add "2001:db8:$1::2/64" dev eth0 nodad
        ip -n "$net-$1" route add default via "2001:db8:$1::1"
    fi
    start "$1" --advertise router
    await_recovery
    must_be_same "$1" "file$files" "$work/file"
    ok "the swarm survives the loss of home $1"
}

renumber_home() { # N
    change_address "$1"
    share_file "$1" $(($1 % 3 + 1))
    await_recovery
    ok "home $1 gets a new address"
}

reboot_home_router() { # N
    restart_router "$1"
    share_file "$1" $(($1 % 3 + 1))
    await_recovery
    ok "the router of home $1 restarts"
}

# The losses come last, so that they also test the paths that the other steps have left.
survive_everything() {
    local step home
    form_swarm
    for step in renumber_home reboot_home_router lose_home; do
        for home in 1 2 3; do
            "$step" "$home"
        done
    done
}
