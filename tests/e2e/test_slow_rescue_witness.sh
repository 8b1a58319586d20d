#!/bin/sh
# Only the witness survives, and it has no file data. After each kind of rescue, 'lost' lists all large files at once, and
# an old disk or a backup brings them back.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export TMPDIR="$work"
names='docs/large tree/dir/large'

reports() { # PATTERN...: the output of the last command has these lines
    local pattern
    for pattern; do
        grep -q "$pattern" "$work/stdout" || fail "the output lacks '$pattern': $(cat "$work/stdout")"
    done
}

witness_is_empty() {
    [ "$(shoal 3 metrics | sed -n 's/^shoal_witness_chunks //p')" = 0 ]
}

check_lost() { # N
    expect 7 "lost lists the files" shoal "$1" lost
    [ "$(awk '{ print $NF }' "$work/stdout" | xargs)" = "$names" ] || fail "lost prints: $(cat "$work/stdout")"
}

reports_no_loss() { # N
    [ "$(status_json "$1" '[.verdict.reasons[].name] | index("unreadable") == null and index("chunks") == null')" = true ]
}

check_back() { # N
    local name
    wait_for 60 "status forgets the files" reports_no_loss "$1"
    for name in $names; do
        must_be_same "$1" "$name" "$work/${name%%/*}"
    done
    expect 0 "nothing is lost any more" shoal "$1" lost
    kill_nodes "$1"
}

found 1 --arcs 4
join 2 1
join 4 1
expect 0 "a node is removed" shoal 1 remove --force "$(member_number 4)"
join 3 1 --role witness
await_healthy 1 3
shoal 1 bucket create tree layout=fs >/dev/null || fail "cannot create a file system"
for name in $names; do
    random_file "$work/${name%%/*}" 1500000
    put 1 "$work/${name%%/*}" "$name" >/dev/null || fail "cannot store"
done
expect 0 "a backup" shoal 1 backup "$work/backup"
wait_for 60 "the witness has no chunk" witness_is_empty
stop_node 3
kill_nodes 1 2
cp -a "$work/3" "$work/5"

expect 0 "the rescue from a directory" shoal 6 rescue --from "$work/5" --yes
reports 'keep the S3 gateways stopped'
start 6
check_lost 6
says 6 7 '2 files are unreadable.*a file in tree/' || fail "status prints: $(cat "$work/stdout")"
reports "shoal reclaim.*shoal restore.*shoal rm"
expect 7 "a disk without the chunks" shoal 6 reclaim "$work/5"
grep -q '^shoal: note: compared: the names and content' "$work/stderr" || fail "reclaim does not say what it has compared"
grep -v '^shoal: note: .*compared' "$work/stderr" >"$work/reasons"
said_once "'shoal lost' lists the files that remain" "a disk without the chunks" "$work/reasons"
expect 0 "an old disk" shoal 6 reclaim "$work/1"
reports '^4 of 4 lost chunks are back$'
check_back 6

expect 0 "the rescue of one node, as in a container" env SHOAL_PROBE_LISTEN= "$SHOAL" rescue -d "$work/5" --alone --yes
reports "run the container with the command 'node'"
start 5
check_lost 5
# shellcheck disable=SC2086 # a list
expect 0 "a backup, with the listed names" shoal 5 restore "$work/backup" $names
check_back 5

start 3
wait_for 60 "the outage" says 3 5 '^unavailable'
expect 1 "the dry run" settled shoal 3 abandon
head -n 1 "$work/stdout" | grep -q 'disk of a lost node still works' || fail "the report begins otherwise"
reports '^4 of them survive only on a witness' '^node 3 .*removed earlier' 'lose the history'
reports "^A removed node cannot start again.*'abandon' and then 'shoal reclaim'"
expect 0 "the rescue in place" settled shoal 3 abandon --yes 1 2
expect 0 "reclaim waits for the rescue" shoal 3 reclaim "$work/2"
reports '^4 of 4 lost chunks are back$'
check_back 3

# The survivor is a data node that has not caught up.
lacks_chunks() { # N
    [ "$(shoal "$1" metrics | sed -n 's/^shoal_chunk_repairs_waiting //p')" -gt 0 ]
}
found 7 --arcs 1 --replicas 2
join 8 7 --role part-time
await_healthy 7 2
expect 0 "a slow link" shoal 8 bandwidth --background 64KiB
stop_node 8
head -c 20000000 /dev/urandom | put 7 - new >/dev/null || fail "cannot store"
start 8
wait_for 60 "the catch-up" lacks_chunks 8
kill_nodes 7
wait_for 60 "the outage" says 8 5 '^unavailable'
reports 'move its disks.*shoal abandon'
wait_for 60 "the warning before the permanent step" eval 'shoal 8 abandon 2>&1 | grep -q "has not caught up"'
