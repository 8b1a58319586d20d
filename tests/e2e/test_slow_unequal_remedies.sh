#!/bin/sh
# A small second node fills up. The swarm refuses puts, and each remedy that it names helps (I25).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

takes_file() { # NAME
    put 1 "$work/more" "$1" >/dev/null 2>"$work/refusal"
}

# A refused put frees its chunks a few seconds later, so a repeated one may fit.
fill() { # FOLDER
    local count=0
    while random_file "$work/more" $((4 * mib)) && takes_file "$1/$count"; do
        count=$((count + 1))
        [ $count -lt 40 ] || fail "the swarm accepts more than it can keep two copies of"
    done
    grep -q "disk full.*shoal status.*shoal rm --now.*add the nodes" "$work/refusal" ||
        fail "the refusal names no remedies: $(cat "$work/refusal")"
    shows 1 '.members[1].replicas == 17' || fail "the small node has given up replicas"
}

disk 1 1024
disk 2 64
swarm 2 --arcs 16 --replicas 2
store_many 1 old 5

fill first
expect 0 "files are removed" shoal 1 rm -r --now first/
wait_for 60 "a put after the removal" takes_file removed

fill second
disk 3 1024
join 3 1
wait_for 120 "a put after a join" takes_file joined
await_status 1 "the new node relieves the full one" '.verdict.state == "ok"'
expect 0 "files are removed" shoal 1 rm -r --now second/
wait_for 120 "the new node leaves again" shoal 1 drain 3
await_status 1 "the small node has all arcs again" '.members[2].state == "gone" and .members[1].replicas == 17'

fill third
wait_for 60 "the status offers fewer copies" shows 1 'any(.verdict.reasons[]; .remedy // "" | test("replicas=1"))'
expect 0 "the operator's decision" shoal 1 set swarm replicas=1
wait_for 120 "a put with one copy" takes_file single
must_have_all 2 old
