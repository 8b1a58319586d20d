#!/bin/sh
# A rollback leaves no record, and a recorded loss follows. The files that the rollback took do not count as removed.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"

found 1 --arcs 4
must put_text 1 docs/purged secret
must put_text 1 docs/kept text
stop_node 1
cp -a --sparse=always "$work/1" "$work/image"
start 1
must put_text 1 docs/lost 'the last copy'
must shoal 1 backup "$work/backup"
stop_node 1
mv "$work/1" "$work/disk"
mv "$work/image" "$work/1"

start 1
must put_text 1 docs/lost 'a later change in its arc'
must shoal 1 rm --now docs/purged docs/lost
join 2 1
join 3 1
await_healthy 1 3
kill_nodes 2 3
give_up 1 2 3

for source in disk backup; do
    expect 7 "the $source must be kept" shoal 1 reclaim --yes "$work/$source"
    reports '^undecided file docs/lost$' '^removed file docs/purged$'
done
expect 0 "the remedy" shoal 1 reclaim --yes --undecided "$work/disk"
has_text 1 docs/lost 'the last copy'
lacks 1 docs/purged
