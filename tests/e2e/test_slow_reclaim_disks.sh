#!/bin/sh
# With one replica, the name and the chunks of a file lie on two lost disks and in the swarm.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"

swarm 3 --arcs 16 --replicas 1
create_buckets 1
for i in $(seq 8); do # Some of them lie on the lost disks.
    must shoal 1 bucket create "tree$i" layout=fs
    must put_text 1 "tree$i/file" "text $i"
done
store_folder 1 files 20
must shoal 1 backup "$work/backup"
stop_node 2
stop_node 3
give_up 1 2 3
stop_node 1
cp -a --sparse=always "$work/1" "$work/rescued"
start 1

check_all() {
    check_folder 1 files
    for i in $(seq 8); do
        has_text 1 "tree$i/file" "text $i"
    done
}

expect 7 "the report" shoal 1 reclaim "$work/2"
reports '^would add.*failed 0$'
expect 7 "one disk is too few" shoal 1 reclaim --yes "$work/2"
reports 'with all old disks at once'
expect 0 "both disks" shoal 1 reclaim --yes "$work/2" "$work/3"
reports 'can be erased.*shoal lost --accept'
check_all
expect 0 "the backup then has nothing more" shoal 1 reclaim "$work/backup"

stop_node 1
rm -r "$work/1"
mv "$work/rescued" "$work/1"
start 1
run shoal 1 backup "$work/backup"
reports '^snapshot 2 '
expect 0 "a backup whose last snapshot lacks the files" read_only "$work/backup" "$SHOAL" reclaim -d "$work/1" --yes "$work/backup"
check_all
