#!/bin/sh
# Single runs of a two-way sync: the rules, holds, the trash, refusals, each kind of bucket, and a repair.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"

rules() {
    rm -rf a b
    mkdir -p a/private a/empty b
    chmod 700 a/private
    echo one >a/private/note
    echo same >a/same
    echo same >b/same
    echo of-a >a/budget.csv
    echo of-b >b/budget.csv
    random_file a/video 300000
    ln -s private/note a/link
    syncs "a first run stores" 0 '.stored == 5' a
    syncs "a second machine merges, and keeps both versions" 0 '.fetched >= 4 and (.conflicts | length) == 1' b
    holds "the stored version keeps the name" grep -q of-a b/budget.csv
    holds "the other one has a conflict name" grep -q of-b b/budget.conflict-*.csv
    agree "links, modes, times and empty directories travel"

    echo edited >a/same
    rm b/same a/budget.conflict-*
    mv a/video a/private/film
    rmdir b/empty
    chmod 640 a/budget.csv
    chmod 604 b/budget.csv
    agree "an edit, a rename, deletions and two changes of a mode"
    holds "an edit beats a deletion" grep -q edited b/same
    holds "two modes give their common bits" [ "$(stat -c %a a/budget.csv)" = 600 ]
    holds "a deleted file is in the trash" grep -rq of-b b/.shoal-sync/trash
    holds "an empty directory is deleted" [ ! -e a/empty ]

    rm a/same
    mkdir a/same
    echo below >a/same/file
    echo again >b/same
    agree "a file and a directory need one name"
    holds "the file gives way" grep -q again a/same.conflict-*
    rm -r a/same
    echo file >a/same
    echo other | must put - "${folder}from-a-put"
    agree "a file replaces a directory, beside another writer"
}

found 1 --arcs 4
must bucket create coded class=coded keep=30d
must bucket create tree layout=fs
must bucket create secret --encrypt
for folder in coded/a/ tree/a/ secret/ plain/a/; do rules; done

for i in 1 2 3 4 5 6 7 8 9; do echo "page $i" >"a/page-$i"; done
agree "more files"
mkdir a/book
mv a/page-* a/book
syncs "a move is no deletion" 0 '.removed == 9' a --max-delete 0
agree "also on the other machine"
rm a/book/page-1
syncs "--max-delete refuses" 1 '.removed == 0' a --max-delete 0
rm -r a/book
syncs "a large loss is held" 1 '.held == 9' a
syncs "and stays so" 1 '.held == 9 and (.up_to_date | not)' a --dry-run
syncs "--restore-held brings the files back" 0 '.fetched == 9' a --restore-held
rm -r a/book
syncs "--allow-empty deletes them" 0 '.removed == 9' a --allow-empty
syncs "and another machine follows" 0 '.trashed == 9' b

mkdir b/.shoal-sync/trash/2020-01-01T000000Z
echo old >b/.shoal-sync/trash/2020-01-01T000000Z/file
echo new >a/same
must sync --two-way a "$folder"
exec 3>>b/same
syncs "a file with a writer is not replaced" 1 '.failed == 1' b
exec 3>&-
agree "until it is closed"
holds "old trash expires" [ ! -e b/.shoal-sync/trash/2020-01-01T000000Z ]

echo object >a/main.o
syncs "an excluded file is not stored" 0 '.stored == 0' a --exclude '*.o'
rm a/main.o
syncs "and an excluded one is not deleted" 0 '.removed == 0' a --exclude same

cp -a a copy
rm copy/same
syncs "an incomplete copy deletes nothing" 0 '.removed == 0 and .fetched == 1' copy
rm copy/same
echo garbage >copy/.shoal-sync/base
syncs "nor does a corrupt base" 0 '.removed == 0 and .fetched == 1' copy
printf 'shoal base 2\n' >copy/.shoal-sync/base
refused 2 'newer release' "a later base" shoal 1 sync --two-way copy "$folder"
refused 2 'is synced with' "a second folder" shoal 1 sync --two-way a plain/other/
refused 2 'two-way sync of its own' "a directory inside" shoal 1 sync --two-way a/private plain/other/
refused 2 'two-way sync of its own' "a directory around" shoal 1 sync --two-way . plain/other/ --exclude '/[0-9]*'
holds "a refusal leaves nothing" [ ! -e .shoal-sync ]
for option in --back --update --folders; do
    refused 2 'two-way' "$option" shoal 1 sync --two-way "$option" a "$folder"
done
rm a/.shoal-sync/base
folder=plain/other/
syncs "without its base, a directory can change its folder" 0 '.stored > 0' a
must sync a plain/copy/
expect 3 "a one-way sync leaves out the base" shoal 1 stat plain/copy/.shoal-sync/base

folder=plain/access/
rm -rf a b
mkdir -p a/drop a/repository/refs a/private
chmod 1777 a/drop
chmod 700 a/private
ln -s elsewhere a/elsewhere
for i in 1 2 3 4 5; do echo "object $i" >"a/repository/$i"; done
echo secret >a/private/1
agree "a sticky bit travels"
holds "a new directory is private" [ "$(stat -c %a b)" = 700 ]

rm -r a/private a/elsewhere
mkdir a/elsewhere
echo below >a/elsewhere/file
must sync --two-way a "$folder"
echo other | must put - "${folder}private/2"
must sync --two-way b "$folder"
must sync --two-way b "$folder"
agree "a directory replaces a link, and a private one returns without a name of its own"
holds "it stays private" [ "$(stat -c %a a/private)" = 700 ]

rm -r a/repository
syncs "a hold covers an empty directory" 1 '.held == 6' a
syncs "and brings it back" 0 '.fetched == 5' a --restore-held
holds "the empty directory is back" [ -d a/repository/refs ]

folder=history/a/
rm -rf a b
mkdir a
must bucket create history keep=30d
echo first | tee a/edited a/deleted >a/kept
agree "a versioned bucket"
echo second >a/edited
rm a/deleted
agree "an edit and a deletion leave old versions"
echo third >b/edited
must undo "${folder}edited"
must undo "${folder}deleted"
agree "undo brings old version ids back"
holds "the deleted file returns" grep -qx first a/deleted
holds "the restored version keeps the name" grep -qx first b/edited
holds "an edit of the undone version stays" grep -qx third a/edited.conflict-*

# The repair gives up a small file whose content is corrupt. Both machines sleep until the loss is accepted.
folder=plain/repaired/
rm -rf a b
mkdir a
echo doomed-content >a/doomed
echo kept >a/kept
agree "files before a repair"
wait_for 60 "the lazy commit of the file" grep -qa doomed-content 1/meta/data.mdb
stop 1
sed -i s/doomed-content/DOOMED-CONTENT/g 1/meta/data.mdb
must rescue --repair --yes
start 1
expect 3 "the repair has lost the file" shoal 1 stat "${folder}doomed"
must lost --accept
syncs "a machine that has slept stores it again" 0 '.stored == 1 and .trashed == 0' a
agree "and the other one agrees"
holds "both keep it" grep -qx doomed-content b/doomed
rm a/doomed
agree "later deletions travel"
holds "the file is deleted" [ ! -e b/doomed ]
