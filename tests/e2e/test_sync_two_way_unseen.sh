#!/bin/sh
# A two-way sync deletes only what it saw being deleted, and one failing file delays no other.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"

begin() { # NAME
    folder=plain/$1/
    rm -rf a b
    mkdir -p a/Videos/empty
    for i in 1 2 3 4 5 6; do echo "text $i" >"a/$i"; done
    for i in 1 2 3; do echo "video $i" >"a/Videos/$i"; done
    agree "the files are shared"
}

found 1 --arcs 4

begin excluded
must sync --two-way --exclude /Videos a "$folder"
rm a/Videos/1 a/Videos/2
echo edited >a/Videos/3
syncs "the end of an exclusion fetches, and stores an edit" 0 '.fetched == 2 and .stored == 1 and .removed == 0 and .conflicts == []' a
rm a/Videos/1
syncs "a later deletion travels" 0 '.removed == 1' a
must sync --two-way --only /1 a "$folder"
rm -r a/Videos
syncs "the end of --only fetches" 0 '.fetched == 2 and .removed == 0' a
holds "also an empty directory" [ -d a/Videos/empty ]
mv a/1 one
mkfifo a/1
must sync --two-way a "$folder"
rm a/1
syncs "so does the end of a named pipe" 0 '.fetched == 1 and .removed == 0' a

begin backup
cp -a a backup
for i in 1 2; do echo "later $i" >"a/$i"; done
rm a/3
mv a/4 a/moved
agree "a month passes"
rm backup/5
: >backup/6
syncs "an old backup brings nothing back" 0 '.trashed == 2 and .removed == 0 and (.conflicts | length) == 1' backup
holds "its truncated file replaces none" grep -qx 'text 6' backup/6
cp -a a second
: >second/6
syncs "an equal conflict makes no second copy" 0 '.stored == 0 and (.conflicts | length) == 1' second
agree "the others get only that copy"
holds "all have the same files" diff -r -x .shoal-sync a backup

begin trash
mv a/Videos a/Films
agree "a rename"
holds "leaves nothing in the trash" [ ! -e b/.shoal-sync/trash ]
