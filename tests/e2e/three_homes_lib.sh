# The steps of a swarm in three homes. Read this file after lib.sh, and build the homes 1, 2 and 3.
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

await_tolerance() {
    local n
    for n in 1 2 3; do
        HEALTHY_LIMIT=180 await_healthy "$n" 3
    done
    wait_for 180 "any node may stop" may_lose_any 3
    ! grep 'large messages' "$work"/[123].log || fail "a node blames the MTU"
}

share_file() { # FROM TO
    files=$((files + 1))
    random_file "$work/file" 300000
    wait_for 120 "a put in home $1" put "$1" "$work/file" "file$files" >/dev/null 2>>"$work/put.log"
    wait_for 120 "a get in home $2" same "$2" "file$files" "$work/file"
}

# --- with --advertise router in each home, and a mapping in at least the first two -------------------------------------

await_recovery() {
    local n
    for n in 1 2 3; do
        has "$n" carrier || wait_for 180 "router $n maps the port" maps "$n" '7440 192.168.1.2:7440'
        has "$n" carrier || wait_for 180 "the outer address of home $n is listed" lists_outer_address 3 "$n"
    done
    await_tolerance
}

laptop_has_file() { # N
    laptop "$1" cat "file$files" 2>>"$work/laptop.log" | cmp -s - "$work/file"
}

form_swarm() {
    local n
    found 1 --arcs 4 --advertise router
    join 2 1 --advertise router
    join 3 1 --advertise router
    await_recovery
    share_file 3 1
    for n in 1 2 3; do
        add_laptop "$n"
    done
    ok "three homes form a swarm"
}

lose_home() { # N
    local n
    disconnect_home "$1"
    kill_nodes "$1"
    share_file $(($1 % 3 + 1)) $((($1 + 1) % 3 + 1))
    for n in 1 2 3; do
        [ "$n" = "$1" ] || wait_for 120 "a get on the laptop of home $n" laptop_has_file "$n"
    done
    reconnect_home "$1"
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
