#!/bin/sh
# A desktop whose disk is full of other files takes a share that fits, and follows those files later (I22).
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

for node in 1 2 3; do
    disk $node 256
done
swarm 3 --arcs 64
# Small files fill the arcs evenly. With one chunk for each MiB, the desktop's few arcs could have twice the mean size.
mkdir "$work/files"
head -c $((73 * mib)) /dev/urandom | split -b 80k - "$work/files/"
expect 0 "files are stored" shoal 1 put -r "$work/files" files/
free=$(status_json 1 .usable)

disk 4 256 181 # Its share is 4.6 arcs. The placement's bounds allow a share below 3.3 to get none.
join 4 1
wait_for 60 "the join states what the node adds" grep -q 'this node adds .* MiB of space' "$work/4.log"
is_fine='.verdict.state == "ok" and .tolerance.spare_nodes == 1'
await_status 1 "the swarm is no worse" "$is_fine and .members[3].replicas > 0 and .usable > 0.95 * $free"

rm "$work/disk4/other"
fallocate -l $((100 * mib)) "$work/disk2/film" || fail "cannot download"
await_status 1 "the freed disk gets a full share" "$is_fine and .members[3].replicas > 40"
! grep -q 'this node has space for' "$work/2.log" || fail "a film moves data"

await_status 1 "the moved chunks are deleted" "[.members[].used] | add < 260 * $mib"
fallocate -l $(($(df -B1 --output=avail "$work/disk2" | tail -n 1) - 12 * mib)) "$work/disk2/other" || fail "cannot fill"
await_status 1 "a disk that other files fill gives up arcs" "$is_fine and .members[1].replicas < 40"
expect 0 "the files are read" shoal 2 get -r files/ "$work/back"
diff -r "$work/files" "$work/back" || fail "the files differ"
