#!/bin/sh
# The replica count goes from 3 to 5 and back to 3 while clients write and read through every node. No operation may fail.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

shows() { # N FILTER: the filter is true of node N's status
    [ "$(status_json "$1" "$2")" = true ]
}

has_count() { # REPLICAS: of the 16 arcs and the root group
    shows 1 ".replicas == $1 and ([.members[].replicas] | add) == 17 * $1 and .arcs.healthy == 16 and
        all(.verdict.reasons[]; .name != \"replicas\")"
}

# client N: writes inline and chunked files and keys through node N, and reads them through the next node.
client() {
    i=0
    while [ ! -e "$work/stop" ]; do
        i=$((i + 1))
        file=$work/files/$1-$i
        random_file "$file" $((i % 2 ? 200000 : 3000))
        put "$1" "$file" "load/$1-$i" >/dev/null || echo "put $1-$i"
        get $(($1 % 5 + 1)) "load/$1-$i" - | cmp -s - "$file" || echo "get $1-$i"
        [ "$("$SHOAL" counter -d "$work/$1" add "client$1")" = "$i" ] || echo "counter $1-$i"
        echo >>"$work/rounds"
    done >"$work/failed.$1" 2>&1
}

rounds_reach() {
    [ "$(wc -l <"$work/rounds")" -ge "$1" ]
}

let_clients_work() {
    wait_for 60 "the clients make progress" rounds_reach $(($(wc -l <"$work/rounds") + 10))
}

swarm 5 --arcs 16
mkdir "$work/files"
: >"$work/rounds"

# --- refusals ---

refused 2 'from 1 to 7' "a count of 0" shoal 1 set swarm replicas=0
refused 2 'whole swarm' "a count for one node" shoal 1 set 2 replicas=5
refused 2 'whole swarm' "a count with a node's setting" shoal 1 set swarm replicas=5 zone=a
refused 2 'applies only' "a dry run of a node's setting" shoal 1 set --dry-run 2 zone=a
refused 1 'need 6 nodes' "more replicas than nodes" shoal 1 set swarm replicas=6
expect 0 "a node is named swarm" shoal 1 set 5 name=swarm
expect 0 "and can be addressed by that name" shoal 1 set swarm capacity=16MiB
random_file "$work/large" 20000000
put 1 "$work/large" large >/dev/null || fail "a put fails"
# The use includes 8 MiB of empty journal on each large disk.
wait_for 20 "node 1 knows the disk use" shows 1 '([.members[].used] | add) > 4 * 8388608 + 50000000'
refused 1 'node 5 would hold' "more data than node 5 can hold" shoal 1 set swarm replicas=5
expect 0 "its capacity is raised" shoal 1 set swarm capacity=all
wait_for 20 "node 5 offers its disk" shows 1 '.members[4] | .capacity > 100000000 and .disk == "works"'
expect 0 "a dry run" shoal 1 set swarm replicas=5 --dry-run
grep -q '^would change the replica count from 3 to 5' "$work/stdout" || fail "a dry run prints: $(cat "$work/stdout")"
wait_for 60 "a dry run changes nothing" has_count 3

# --- under load ---

clients=
for n in 1 2 3 4 5; do
    client "$n" &
    clients="$clients $!"
done
pids="$pids $clients"
for count in 5 3; do
    let_clients_work
    expect 0 "the count is set to $count" shoal 2 set swarm "replicas=$count"
    wait_for 120 "all arcs have $count replicas" has_count "$count"
    wait_for 20 "node 2 logs the change" grep -q "the replica count changes from . to $count" "$work/2.log"
    ok "all arcs have $count replicas"
done
let_clients_work
: >"$work/stop"
# shellcheck disable=SC2086 # a list
wait $clients
! grep . "$work"/failed.* || fail "operations failed during the changes"
expect 0 "all files are read again" shoal 3 get -r load/ "$work/back"
diff -r "$work/files" "$work/back" || fail "files differ after the changes"
must_be_same 4 large "$work/large"
ok "$(($(wc -l <"$work/rounds") * 3)) operations, none failed"

# --- progress, and restarts ---

kill_nodes 5
expect 0 "the count is raised while a node is down" shoal 1 set swarm replicas=5
wait_for 60 "status shows the progress" shows 1 \
    'any(.verdict.reasons[]; .name == "replicas" and (.what | test("changing to 5: [0-9]+ of 16 arcs")))'
start 5
wait_for 120 "the change ends when the node is back" has_count 5
stop_node 3
start 3 --replicas 3
grep -q ', 5 replicas$' "$work/3.out" || fail "the ready line has the old count: $(cat "$work/3.out")"
ok "a node starts with the changed count, although its options have the old one"
