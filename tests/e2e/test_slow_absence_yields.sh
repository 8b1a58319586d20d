#!/bin/sh
# The verdict about a node that is out, and the things to which its replicas and its vote yield (I21, I26, I27).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/absence_lib.sh"

reason_out='.verdict.reasons[] | select(.name == "out")'

dead_server() {
    new_swarm 3 one one two "pi --role witness"
    store old 8 $((2 * mib))
    go_out 3
    await_status 1 "both disks of the first server have all arcs" \
        "settled and all(node(1), node(2); .replicas == $groups and .used > 16 * $mib)"
    ok "the copies of a dead host are rebuilt on the remaining disks"
    wait_for 20 "the verdict degraded" says 1 7 "^$(grep '^degraded: node 3 is out' "$e2e/../../cli/manual/operations.md")\$"
    wait_for 90 "the gauge of the verdict" eval 'shoal 1 metrics | grep -qx "shoal_verdict 1"'
    shows 1 "$reason_out | .remedy | test(\"join a new machine.*then 'shoal remove'\")" || fail "another remedy"

    join 5 1 --host three
    wait_for 60 "the advised removal" shoal 1 remove 3
    await_status 1 "the remedy helps" ".verdict.state == \"ok\" and .tolerance.spare_host and node(5).replicas == $groups"
    kill_nodes 1 2
    must_have_all 5 old
    ok "a dead server degrades the swarm until it is replaced"
}

five_hosts() {
    new_swarm 3 one two three four five
    store old 8 100000
    go_out 5
    await_status 1 "the swarm is ok" ".verdict.state == \"ok\" and ($reason_out | .state == \"ok\")"
    expect 0 "five hosts are ok without one" shoal 1 status
}

# The node that is out is first a learner, and then one of three voters.
operator_commands() {
    new_swarm 3 one one one two three
    store old 8 100000
    go_out 5
    expect 0 "a drain ends beside a node that is out" timeout $((120 * patience)) "$SHOAL" drain -d "$work/1" 3
    expect 0 "two replicas" shoal 1 set swarm replicas=2
    await_status 1 "a lower replica count ends beside it" \
        ".verdict.state == \"ok\" and ([.members[].replicas] | add) == 2 * $groups"
    must_have_all 4 old
}

kept_vote() {
    new_swarm 3 one two three
    store old 8 100000
    go_out 3
    expect 0 "two replicas" shoal 1 set swarm replicas=2
    await_status 1 "its vote yields to a lower replica count" '.verdict.state == "ok" and node(3).replicas == 0'

    new_swarm 3 one two three
    store old 8 100000
    go_out 3
    expect 0 "a drain ends beside a vote that is kept" timeout $((120 * patience)) "$SHOAL" drain -d "$work/1" 2
    must_have_all 1 old
}

removal() {
    new_swarm 3 one two three
    store old 8 100000
    go_out 3
    shows 1 "node(3).replicas == $groups" || fail "the node has lost its vote"
    expect 0 "the removal" shoal 1 remove 3
    await_status 1 "a removal ends what is kept" 'settled and node(3).replicas == 0 and all(.verdict.reasons[]; .name != "out")'
    must_have_all 2 old
}

removed_files() {
    new_swarm 3 "one --capacity 512MiB" "one --capacity 512MiB" "two --capacity 64MiB" "pi --role witness"
    store old 15 $((2 * mib))
    await_status 1 "the second server has the files" "settled and node(3).used > 30 * $mib"
    go_out 3
    store new 20 $((2 * mib))
    restart 3
    await_status 1 "the status advises to remove files" \
        'node(3).state == "up" and any(.verdict.reasons[]; .state == "degraded" and (.remedy | test("capacity")))'
    expect 0 "the new files are removed" shoal 1 rm -r --now new/
    expect 0 "the old files are removed" shoal 1 rm -r --now old/
    await_status 1 "the node has its space and its arcs" \
        ".verdict.state == \"ok\" and node(3).used < 15 * $mib and node(3).replicas == $groups"
    ok "a removal of files frees a node that has returned"
}

run_parts 'dead_server five_hosts operator_commands kept_vote removal removed_files' "$@"
