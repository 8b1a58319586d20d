#!/bin/sh
# A node that nobody replaces keeps its vote while it is out (I27). The price is an operator after a rollback.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/absence_lib.sh"

# completes_quorum N LOST...: node N goes out, the others die, and it returns.
completes_quorum() {
    local absent=$1
    shift
    store old 4 100000
    await_status 1 "all nodes have the files" settled
    go_out "$absent"
    store new 4 100000
    kill_nodes "$@"
    restart "$absent"
    must_have_all "$absent" old
    must_have_all "$absent" new
    wait_for 60 "a put" put "$absent" "$work/files/old/aa" later
}

three_nodes() {
    new_swarm 3 one two three
    completes_quorum 3 1
    ok "the third node completes a quorum"
}

five_replicas() {
    new_swarm 5 one two three four five
    completes_quorum 5 1 2
    ok "the fifth node completes a quorum"
}

witness() {
    new_swarm 3 one two "pi --role witness"
    completes_quorum 3 1
    ok "a witness completes a quorum"
}

# Node 2 starts on a copy from before the last files, while node 3 is out.
roll_back() {
    new_swarm 3 one two three
    store old 4 100000
    go_out 3
    stop_node 2
    cp -a --sparse=always "$work/2" "$work/2.copy"
    restart 2
    store new 4 100000
    stop_node 2
    rm -r "$work/2"
    mv "$work/2.copy" "$work/2"
    restart 2
    wait_for 60 "the old copy is retired" grep -q 'replicas of this node are retired' "$work/2.log"
    await_status 1 "the advice" '.verdict.state == "unavailable" and
        (.verdict.reasons[0].what | test("node 2 was rolled back or lost writes, and node 3")) and
        (.verdict.reasons[0].remedy | test("^check that node 3 is running.*shoal abandon"))'
}

rollback_and_start() {
    roll_back
    restart 3
    await_status 1 "the swarm recovers" '.verdict.state == "ok"'
    must_have_all 2 old
    must_have_all 2 new
    ok "after a rollback, the advice to start the absent node helps"
}

rollback_and_rescue() {
    roll_back
    abandon 1
    must_have_all 2 old
    must_have_all 2 new
    join 4 1 --host four
    await_status 1 "a new node completes the swarm" '.verdict.state == "ok"'
    ok "so does the advice for the case that it is lost"
}

run_parts 'three_nodes five_replicas witness rollback_and_start rollback_and_rescue' "$@"
