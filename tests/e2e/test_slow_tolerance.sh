#!/bin/sh
# The status, the log and ok-to-stop report a single copy, a disk that is too small, and an absent part-time node.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

shows() { # FILTER
    [ "$(status_json 1 "$1")" = true ]
}

await_status() { # WHAT FILTER
    until_true 90 shows "$2" || {
        shoal 1 status
        fail "$1"
    }
    ok "$1"
}

names_small_disk() {
    shoal 1 ok-to-stop 2 2>&1 | grep -q 'node 3 cannot hold its share'
}

swarm 2 --arcs 8
random_file "$work/file" 50000000
expect 0 "a file" put 1 "$work/file" file
join 3 1 --capacity 40MiB
wait_for 60 "the warning about the disk" grep -q 'warning tolerance: node 3 cannot hold its share' "$work/3.log"
await_status "the small disk adds no tolerance" \
    '.tolerance.needed == [1, 2] and (.tolerance.remedy | test("witness")) and any(.verdict.reasons[]; .name == "small")'
wait_for 60 "ok-to-stop names the disk" names_small_disk

expect 0 "the removal" shoal 1 rm --now file
expect 0 "a larger capacity" shoal 1 set 3 capacity=1GiB
await_healthy 1 3
expect 0 "a part-time node" shoal 1 set 3 role=part-time
await_status "the tolerance depends on it" \
    '.verdict.state == "ok" and .tolerance.spare_nodes == 1 and (.tolerance.what | test("not while its part-time"))'
stop_node 3
await_status "its absence is a note" \
    '.verdict.state == "ok" and .copies[2] == 8 and .tolerance.needed == [1, 2] and any(.verdict.reasons[]; .name == "away")'

start 3
await_healthy 1 3
expect 0 "one replica" shoal 1 set swarm replicas=1
wait_for 60 "the warning about one copy" grep -q 'warning tolerance: .*only one copy' "$work/1.log"
