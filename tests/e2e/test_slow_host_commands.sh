#!/bin/sh
# maintain, drain and remove for all nodes of a host. Six replicas on three hosts survive a host.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

shows() { # FILTER: it is true of node 1's status
    [ "$(status_json 1 "$1")" = true ]
}

states_are() { # HOST STATES
    shows "[.members[] | select(.host == \"$1\") | .state] | join(\" \") == \"$2\""
}

found 1 --arcs 8 --replicas 6 --host a
join 2 1 --host a
for n in 3 4; do join "$n" 1 --host b; done
for n in 5 6; do join "$n" 1 --host c; done
await_healthy 1 6
shoal 1 bucket create coded class=coded >/dev/null || fail "cannot create a bucket"
random_file "$work/file" 8388608
put 1 "$work/file" coded/file >/dev/null || fail "a put fails"
takes_one_and_a_half() {
    [ "$(shoal 1 du --json --stored coded | jq '.. | .stored_size? // empty | . / 1048576 | floor' | tail -n 1)" = 12 ]
}
wait_for 60 "4+2 takes 1.5 times the data" takes_one_and_a_half
wait_for 30 "4+2 survives a host or two nodes" shows '.tolerance | .spare_host and .spare_nodes == 2'

for command in 'maintain --end' drain remove; do
    # shellcheck disable=SC2086 # a list
    refused 3 "no node has the host 'z'" "$command: an unknown host" shoal 1 $command --host z
    # shellcheck disable=SC2086
    refused 2 'only one of' "$command: a node and a host" shoal 1 $command --host b 3
done

# --- maintain ---------------------------------------------------------------------------------------------------------

expect 0 "a host enters maintenance" shoal 1 maintain --host b --for 1h
[ ! -s "$work/stderr" ] || fail "a warning: $(cat "$work/stderr")"
wait_for 15 "its nodes lead nothing" shows '[.members[] | select(.maintenance_ms != null and .leaders == 0) | .node] == [3, 4]'
expect 0 "and leaves it" shoal 1 maintain --host b --end
shows 'all(.members[]; .maintenance_ms == null)' || fail "maintenance continues"

# --- remove -----------------------------------------------------------------------------------------------------------

for n in 7 8; do join "$n" 1 --host d; done
await_healthy 1 8
wait_for 60 "the shards have moved" shows '.verdict.state == "ok" and .tolerance.spare_host'
kill_nodes 5
wait_for 30 "node 5 is unreachable" shows '.members[4].alive | not'
run shoal 1 remove --host c
[ "$status" -eq 1 ] || fail "a host with a running node is not refused"
states_are c 'up up' || fail "a part of the refused host was removed"
kill_nodes 6
wait_for 30 "a dry run accepts the dead host" shoal 1 remove --host c --dry-run >"$work/forecast" 2>&1
states_are c 'up up' || fail "the dry run removed a node"
must_be_same 1 coded/file "$work/file"
expect 0 "a dead host is removed" shoal 1 remove --host c
shows '[.members[] | select(.state == "gone") | .node] == [5, 6]' || fail "not nodes 5 and 6"
await_healthy 1 6

# --- drain ------------------------------------------------------------------------------------------------------------

refused 1 'another host, or add --no-wait' "waiting on the host that leaves" shoal 3 drain --host b
refused 2 'checks one node' "a dry run for a host" shoal 1 drain --host b --dry-run
for n in 9 10; do join "$n" 1 --host e; done
await_healthy 1 8
expect 0 "a host is drained" timeout $((120 * patience)) "$SHOAL" drain -d "$work/1" --host b
shows '[.members[] | select(.state == "gone") | .node] == [3, 4, 5, 6]' || fail "nodes 3 and 4 have not left"
must_be_same 1 coded/file "$work/file"
for n in 3 4; do wait_for 30 "drained node $n exits" gone "$(pid_of "$n")"; done
kill_nodes 1 2 7 8 9 10

# Either node of the large host could drain to the other, but the small host cannot take all data.
rm -r "$work/1" "$work/2" "$work/3"
found 1 --arcs 16 --replicas 1 --host small --capacity 64MiB
refused 1 'no other host' "the only host" shoal 1 drain --host small --no-wait
for n in 2 3; do join "$n" 1 --host large; done
wait_for 60 "the arcs have moved" shows '.verdict.state == "ok" and .members[1].replicas > 0 and .members[2].replicas > 0'
head -c 70000000 /dev/urandom | put 1 - large >/dev/null || fail "a put fails"
# The use includes 8 MiB of empty journal on each large disk.
wait_for 20 "the used space is reported" shows '[.members[].used] | add > 2 * 8388608 + 68000000'
refused 1 'too little free space' "a host whose data does not fit" shoal 1 drain --host large
states_are large 'up up' || fail "a refused drain leaves a node draining"
