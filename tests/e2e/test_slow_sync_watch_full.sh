#!/bin/sh
# A mirror into a full swarm, or a bucket at its quota, recovers once the source shrinks (I21), and keeps moved files (I17).
# shellcheck source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"

is_over_quota() {
    shoal 1 rm --now quota/probe >/dev/null 2>&1
    ! shoal 1 put probe quota/ >/dev/null 2>&1
}

found 1 --arcs 2 --replicas 1 --capacity 64MiB
mkdir in
random_file in/old 30000000
echo small >in/small
echo kept >in/kept
mirror disk -d 1 in data/
random_file new 29000000
mv new in/new
logs disk 'disk full'
rm in/small
logs disk 'would not free enough space'
expect 0 'a deletion that makes too little space waits' shoal 1 stat data/small
rm in/old
wait_for 180 'the refused file' same 1 data/new in/new
expect 3 'a full target recovers when the source shrinks' shoal 1 stat data/old
stop disk

shoal 1 bucket create quota size=250kB >/dev/null || fail 'no bucket with a quota'
mkdir few
for name in moved removed; do
    random_file "few/$name" 120000
done
touch -d 2020-01-01 few/moved
shoal 1 sync few quota/ >/dev/null || fail 'sync'
random_file probe 20000
wait_for 90 'the count of the bucket' is_over_quota
mv few/moved few/renamed
mirror quota -d 1 few quota/
logs quota 'would not free enough space'
must_be_same 1 quota/moved few/renamed
rm few/removed
wait_for 180 'the moved file' same 1 quota/renamed few/renamed
ok 'a moved file keeps its old name until other deletions make space for the new one'
stop quota
