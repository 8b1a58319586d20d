#!/bin/sh
# A swarm that never had a second member is ok, and gains a copy with each node. One that keeps a single copy says so.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1

shows() { # N FILTER
    [ "$(status_json "$1" "$2")" = true ]
}

has_gauges() { # VERDICT UNDER-REPLICATED
    [ "$(shoal 1 metrics | grep -cx -e "shoal_verdict $1" -e "shoal_arcs_under_replicated $2")" -eq 2 ]
}

"$SHOAL" serve -d 1 --arcs 4 --listen 127.0.0.1:0 --s3-listen off --web-listen off --probe-listen off >1.out 2>1.log &
echo $! >1.pid
pids="$pids $!"
await 1
random_file file 100000
for name in $(seq 12); do
    put 1 file "docs/$name" >/dev/null || fail "no file is stored"
done
wait_for 30 "the founder is ok" says 1 0 '^ok'
shows 1 '.replicas == 3 and .verdict.reasons == []' || fail "its status: $(cat stdout)"
wait_for 30 "so are its gauges" has_gauges 0 0

join 2 1 --role part-time
wait_for 60 "a second node gets a copy" shows 1 '.copies[2] == 4 and any(.verdict.reasons[]; .name == "few")'
wait_for 60 "the gauges ask for a third" has_gauges 1 4
stop_node 2
expect 0 "a part-time node costs no availability" put 1 file docs/1
start 2 --role steady
join 3 1
await_healthy 2 3
wait_for 60 "three nodes are ok" shows 2 '.verdict.state == "ok" and .copies[3] == 4 and .tolerance.spare_nodes == 1'
stop_node 1
for name in $(seq 12); do
    wait_for 60 "a file outlives the founder" same 2 "docs/$name" file
done
kill_nodes 2 3
ok "each node adds a copy"

follow_note() { # REPLICAS
    local note='.verdict.reasons[] | select(.name == "single")'
    wait_for 60 "the note advises $1 replicas" shows 4 ".verdict.state == \"ok\" and ($note | .remedy | test(\"=$1\"))"
    # shellcheck disable=SC2046 # a command with its arguments
    expect 0 "its command" shoal 4 $(status_json 4 "$note | .remedy" | sed "s/.*'shoal \(.*\)'/\1/")
    wait_for 60 "the note ends" shows 4 ".copies[$1] == 4 and ([$note] == []) and .verdict.reasons[0].name != \"replicas\""
}

found 4 --arcs 4 --replicas 1
put 4 file docs/file >/dev/null || fail "no file is stored"
shows 4 '.verdict.reasons == []' || fail "a single node has a note"
join 5 4
follow_note 2
expect 0 "one copy again" shoal 4 set swarm replicas=1
join 6 4
follow_note 3
