#!/bin/sh
# Three hosts with two disks each are too full to rebuild one. Status warns of that, and writes continue after the loss.
# With more space the rebuild resumes, and status shows its progress.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

shows() { # FILTER: it is true of the status
    [ "$(status_json 1 "$1")" = true ]
}

prints_line() { # PATTERN: the status has such a line
    run "$SHOAL" status -d "$work/1"
    grep -E -- "$1" "$work/stdout"
}

has_note='any(.verdict.reasons[]; .name == "rebuild")'
survivors='1 2 4 5'

found 1 --arcs 32 --host host1 --capacity 96MiB --out-after 5s
for node in 2 3 4 5 6; do
    join "$node" 1 --host "host$((node % 3))" --capacity 96MiB --out-after 5s
done
await_healthy 1 6
shows "($has_note | not) and .repair == null" || fail "an empty swarm has a warning or a repair"

random_file "$work/large" 110000000
put 1 "$work/large" large
wait_for 20 "status warns that a host could not be rebuilt" shows "$has_note and .verdict.state == \"ok\""
prints_line '^note: if the host of node . fails' || fail "the text has no note: $(cat "$work/stdout")"

kill_nodes 3 6
wait_for 60 "the rebuild pauses" prints_line 'paused to leave space for writes on node'
wait_for 20 "a paused rebuild has bytes left, and no end" shows '.repair.bytes_left > 0 and .repair.eta_ms == null'
for i in 1 2 3 4 5 6 7 8 9 10; do
    random_file "$work/small" 200000
    put 1 "$work/small" "small$i"
done
ok "writes continue while the rebuild waits for space"

for node in $survivors; do
    expect 0 "a limit on node $node" shoal "$node" bandwidth --background 512KiB
    expect 0 "more space on node $node" shoal 1 set "$node" capacity=256MiB
done
wait_for 60 "status shows the progress" prints_line '^repair .* left at .*/s, about .* to go$'
for node in $survivors; do
    expect 0 "no limit on node $node" shoal "$node" bandwidth --background none
done
await_healthy 1 4
wait_for 20 "no repair is left" shows '.repair == null'
must_be_same 2 large "$work/large"
ok "the rebuild resumes with more space"
