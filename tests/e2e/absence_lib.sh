# What the tests of nodes that go out share (I27). Read lib.sh first.
# shellcheck shell=dash disable=SC2154,SC2034 # lib.sh sets $work, and the tests use the sizes
mib=1048576
arcs=8
groups=$((arcs + 1))

# new_swarm REPLICAS NODE...: ends the previous swarm, and forms another. A NODE is its host, and further options.
new_swarm() {
    local replicas=$1 node=0 options
    shift
    ends_well || fail "the previous swarm does not end well"
    rm -rf "${work:?}"/[1-9]* "$work/files"
    for options; do
        node=$((node + 1))
        echo "--out-after 5s --host $options" >"$work/$node.options"
        # shellcheck disable=SC2046 # a list
        if [ $node -eq 1 ]; then
            found 1 --arcs $arcs --replicas "$replicas" $(cat "$work/1.options")
        else
            join $node 1 $(cat "$work/$node.options")
        fi
    done
    await_status 1 "the swarm is complete" ".verdict.state == \"ok\" and (.members | length) == $node"
}

restart() { # N
    # shellcheck disable=SC2046 # a list
    start "$1" $(cat "$work/$1.options")
}

shows() { # N FILTER
    [ "$(status_json "$1" "def node(n): .members[n - 1]; def settled: .arcs.healthy == .arcs.total; $2")" = true ]
}

await_status() { # N WHAT FILTER
    until_true 90 shows "$1" "$3" && return 0
    shoal "$1" status
    fail "$2: not within the time"
}

# go_out N: switches the node off, and waits until node 1 has seen the others adapt.
go_out() {
    stop_node "$1"
    await_status 1 "node $1 is out" "node($1).state == \"out\" and settled"
}

# store FOLDER COUNT BYTES: stores random files through node 1, and keeps them in $work/files/FOLDER.
store() {
    mkdir -p "$work/files/$1"
    head -c $(($2 * $3)) /dev/urandom | split -b "$3" - "$work/files/$1/"
    until_true 120 shoal 1 put -r "$work/files/$1" "$1/" >"$work/put.out" 2>&1 || fail "$(tail -n 1 "$work/put.out")"
}

has_all() { # N FOLDER
    rm -rf "$work/got"
    shoal "$1" get -r "$2/" "$work/got" >"$work/get.out" 2>&1 && diff -r "$work/files/$2" "$work/got" >"$work/get.out"
}

must_have_all() { # N FOLDER
    until_true 60 has_all "$1" "$2" && return 0
    tail -n 5 "$work/get.out"
    shoal "$1" status
    fail "node $1 does not return all files of $2"
}

# abandon N: runs the command that 'shoal abandon' prints. It demands a retry while the groups still change.
abandon() {
    until_true 90 follows_offer "$1" || fail "the rescue: $(tail -n 2 "$work/offer")"
}

follows_offer() { # N
    local lost
    shoal "$1" abandon >"$work/offer" 2>&1
    lost=$(sed -n 's/.*shoal abandon --yes//p' "$work/offer")
    # shellcheck disable=SC2086 # a list
    [ -n "$lost" ] && shoal "$1" abandon --yes $lost >"$work/offer" 2>&1
}

# run_parts ALL [PART...]: calls the named functions, or all of them.
run_parts() {
    local all=$1 part
    shift
    # shellcheck disable=SC2048 # a list
    for part in ${*:-$all}; do
        "$part"
    done
}
