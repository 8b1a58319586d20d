#!/bin/sh
# Three hosts whose disks are 70% full of coded data go from 2+1 to 4+2, while a client writes and reads.
# RECODE_MIB is the capacity of each disk, RECODE_DISKS their number in a host, and RECODE_ARCS that of the arcs.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

capacity=${RECODE_MIB:-64}
nodes=$((3 * ${RECODE_DISKS:-2}))
arcs=${RECODE_ARCS:-32}
seconds=${RECODE_SECONDS:-420}
file_size=2000000

shows() { # FILTER: it is true of the status
    [ "$(status_json 1 "$1")" = true ]
}

used() {
    status_json 1 '[.members[].used] | add'
}

usable() {
    for node in $(seq "$nodes"); do
        shoal "$node" metrics
    done | awk '$1 ~ /^shoal_disk_usable_bytes/ { sum += $2 } END { printf "%.0f\n", sum }'
}

client() { # writes, reads and removes files, and records the space of the swarm
    round=0
    while [ ! -e "$work/stop" ]; do
        round=$((round + 1))
        random_file "$work/load" 300000
        put $((round % nodes + 1)) "$work/load" "cold/load$round" >/dev/null || echo "put $round"
        get 1 "cold/load$round" - | cmp -s - "$work/load" || echo "get $round"
        # Repair waits up to 32 s for a chunk that is removed before its first check, and so would each batch.
        if [ "$round" -gt 5 ]; then
            shoal 1 rm --now "cold/load$((round - 5))" >/dev/null || echo "rm $round"
        fi
        used >>"$work/samples"
        sleep 1 # limits the load
    done >"$work/failed" 2>&1
}

is_done() {
    sleep 3 # A status costs much more than the pause of wait_for.
    shows ".arcs.healthy == $arcs and all(.verdict.reasons[]; .name != \"replicas\" and .name != \"decoding\")"
}

takes_one_and_a_half() { # with a tenth of their size for names and logs
    sleep 1
    [ $(($(used) - empty)) -le $((files * file_size * 16 / 10)) ]
}

found 1 --arcs "$arcs" --host host1 --capacity "${capacity}MiB"
for node in $(seq 2 "$nodes"); do
    join "$node" 1 --host "host$((node % 3))" --capacity "${capacity}MiB"
done
await_healthy 1 "$nodes"
expect 0 "a coded bucket" shoal 1 bucket create cold class=coded

empty=$(used)
space=$((empty + $(usable)))
files=$(((space * 70 / 100 - empty) * 2 / 3 / file_size + 1))
[ "$files" -ge "$arcs" ] || fail "only $files files fit"
mkdir "$work/files"
for i in $(seq "$files"); do
    random_file "$work/files/$i" "$file_size"
done
expect 0 "the swarm is filled" shoal 1 put -r "$work/files" cold/files/
wait_for 120 "the swarm is 70% full" shows "([.members[].used] | add) >= $space * 0.7"
wait_for 120 "the files take 1.5 times their size in 2+1" takes_one_and_a_half
ok "$((files * file_size / 1000000)) MB of files take $((($(used) - empty) / 1000000)) MB in 2+1"

client &
client_pid=$!
pids="$pids $client_pid"
expect 0 "the count is set to 6" shoal 1 set swarm replicas=6
wait_for 120 "status shows the progress" shows \
    'any(.verdict.reasons[]; .name == "replicas" and (.what | test("changing to 6: [1-9][0-9]* of")))'
shows '.repair.eta_ms == null' || fail "status extrapolates a rate that includes temporary copies"
until_true "$seconds" is_done || fail "the change does not end: $(shoal 1 status -l)"
: >"$work/stop"
wait "$client_pid"
! grep . "$work/failed" || fail "operations failed during the change"
wait_for 90 "the files take 1.5 times their size in 4+2" takes_one_and_a_half
ok "$(wc -l <"$work/samples") rounds of the client; at most $(($(sort -n "$work/samples" | tail -1) * 100 / space))% full"
ok "they take $((($(used) - empty) / 1000000)) MB in 4+2"

kill_nodes 2 3
expect 0 "all files are read without two disks of different hosts" shoal 1 get -r cold/files/ "$work/back"
diff -r "$work/files" "$work/back" || fail "files differ after the change"
ok "$files files are intact"
