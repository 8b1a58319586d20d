#!/bin/sh
# A file system whose tree a rescue has lost refuses files by every route, until it is removed and created again (I11).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

find_tree() { # the STATUS of its listing
    for tree in $(seq -f tree%g 16); do
        run shoal 1 ls "$tree/"
        [ "$status" -ne "$1" ] || return 0
    done
    return 1
}

is_refused() { # COMMAND...
    refused 3 "shoal bucket rm" "$*" shoal 1 "$@" >"$work/refusal.log"
}

# The names cover lost and surviving partitions.
refuses_all() {
    for name in $(seq -f "$tree/%g" 12); do
        is_refused put "$work/small" "$name"
        is_refused put "$work/empty" "$name"
        is_refused put "$work/large" "$name"
        is_refused cp docs/small "$name"
        is_refused cp docs/large "$name"
        is_refused mv docs/small "$name"
        is_refused compose "$name" docs/large docs/small
        jq -n --arg name "$name" '{"then": [{"file": $name, "text": "text"}]}' >"$work/txn"
        is_refused txn "$work/txn"
    done
    must_be_same 1 docs/small "$work/small"
    ok "every route refuses $1"
}

echo text >"$work/small"
: >"$work/empty"
random_file "$work/large" 100000
swarm 2 --arcs 8 --replicas 1
for tree in $(seq -f tree%g 16); do
    shoal 1 bucket create "$tree" layout=fs || fail "cannot create a file system"
    put 1 "$work/small" "$tree/file" >/dev/null || fail "cannot store"
done
kill_nodes 2
wait_for 60 "the rescue" shoal 1 abandon --yes 2 >"$work/abandon.log" 2>&1
wait_for 120 "its end" grep -q 'the rescue is complete' "$work/1.log"
expect 0 "an ordinary bucket takes files" put 1 "$work/small" docs/small
expect 0 "also large ones" put 1 "$work/large" docs/large
find_tree 0 || fail "no tree has survived"
expect 0 "so does a surviving file system" put 1 "$work/large" "$tree/large"
find_tree 3 || fail "no tree is lost"

for name in $(seq -f "$tree/%g" 12); do
    is_refused put "$work/small" "$name"
done
stop_node 1
start 1
refuses_all "after a restart"
run shoal 1 bucket set "$tree" sse=default
run shoal 1 bucket set "$tree" sse=off
refuses_all "after a change of the bucket"

expect 0 "the removal of the bucket" shoal 1 bucket rm "$tree"
expect 0 "its creation" shoal 1 bucket create "$tree" layout=fs
expect 0 "a put" put 1 "$work/large" "$tree/new"
shoal 1 ls "$tree/" | grep -q new || fail "the new file is not listed"
