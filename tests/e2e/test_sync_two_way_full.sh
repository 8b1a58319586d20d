#!/bin/sh
# A two-way sync on a disk that is too small for its folder, with single runs and with a watcher.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/two_way_lib.sh"

mkdir small
mount -t tmpfs -o size=24m tmpfs small || skip 'no file system can be mounted'
at_end() {
    umount "$work/small"
}

free_kib() {
    df -k --output=avail small | tail -1
}

found 1 --arcs 4
folder=plain/full/
mkdir -p a/photos
for i in 1 2 3 4; do echo "text $i" >"a/$i"; done
must sync --two-way a "$folder"
must sync --two-way small/b "$folder"
echo second >a/1
random_file a/film 30000000
must sync --two-way a "$folder"
syncs "a file that can never fit is skipped" 1 '.fetched == 1 and .failed == 1' small/b
holds "and reported" grep -q 'film: No space left' stderr
syncs "also in the next run" 1 '.fetched == 0 and .failed == 1' small/b
holds "it leaves the trash alone" grep -rqx 'text 1' small/b/.shoal-sync/trash

rm a/film
truncate -s 100M a/image
must sync --two-way a "$folder"
syncs "a sparse file fits" 0 '.fetched == 1' small/b
rm -r a/image small/b/image small/b/.shoal-sync/trash
random_file a/image $((($(free_kib) - 32) * 1024))
truncate -s +3M a/image
must sync --two-way a "$folder"
syncs "but not if it would take the last blocks" 1 '.fetched == 0 and .failed == 1' small/b

rm a/image
random_file a/junk 14000000
must sync --two-way a "$folder"
must sync --two-way small/b "$folder"
rm a/junk
must sync --two-way a "$folder"
must sync --two-way small/b "$folder"
random_file a/image 26000000
truncate -s 40M a/image
must sync --two-way a "$folder"
syncs "a sparse file that can never fit is skipped" 1 '.fetched == 0 and .failed == 1' small/b
holds "it leaves the trash alone" [ -n "$(find small/b/.shoal-sync/trash -name junk)" ]
truncate -s 14000000 a/image
truncate -s 40M a/image
must sync --two-way a "$folder"
syncs "a sparse file takes its space from the trash" 0 '.fetched == 1' small/b
holds "and is complete" cmp -s a/image small/b/image

rm a/image small/b/image
for i in 1 2 3 4 5 6 7 8 9; do random_file "a/photos/$i" 3100000; done
echo last >a/z
must sync --two-way a "$folder"
syncs "photos that do not fit delay no small file" 1 '.fetched == 8 and .failed == 2' small/b
holds "a reserve stays free" [ "$(free_kib)" -ge 240 ]

for round in 1 2; do
    echo "edit $round" >small/b/2
    cat /dev/zero >>small/other 2>/dev/null
    syncs "an edit is stored when another program has taken the last byte" 1 '.stored == 1' small/b
done
rm a/photos/1 a/photos/2 a/photos/3
must sync --two-way a "$folder"
syncs "deletions arrive, and make room" 0 '.trashed == 3 and .fetched == 2' small/b

rm small/other a/photos/*
random_file a/film 13000000
must sync --two-way --allow-empty a "$folder"
syncs "a large file takes the place of the photos" 0 '.fetched == 1' small/b --allow-empty
background watcher "$SHOAL" sync -d 1 --two-way --watch small/b "$folder"
logs watcher 'whole tree'
mv a/film a/renamed
must sync --two-way a "$folder"
wait_for 120 "the rename of a file that does not fit twice" cmp -s a/renamed small/b/renamed
ok "a watcher renames a file that does not fit twice"

# A deletion waits for a failed file of its size and time, which may be the same one. Here that file needs its space.
random_file a/renamed-sequel 13000000
touch -r a/renamed a/renamed-sequel
rm a/renamed
must sync --two-way a "$folder"
wait_for 120 "a file that fits only in place of a similar one" cmp -s a/renamed-sequel small/b/renamed-sequel
stop watcher
ok "a watcher makes room for another file of the same size and time"

leave_kib() {
    cat /dev/zero >>small/other 2>/dev/null
    truncate -s "-$1K" small/other
}

for kib in 300 20; do
    leave_kib "$kib"
    mv a/renamed* "a/renamed$kib"
    must sync --two-way a "$folder"
    syncs "a rename arrives with $kib KiB free" 0 '.fetched == 1 and .trashed == 1' small/b
    rm small/other
done

mkdir a/mounted
echo below >a/mounted/file
must sync --two-way a "$folder"
mount -t tmpfs tmpfs a/mounted
must sync --two-way a "$folder"
umount a/mounted
rm a/mounted/file
syncs "a file that a mount has hidden is fetched" 0 '.fetched == 1 and .removed == 0' a
