#!/bin/sh
# What a household needs of a two-way sync: confirmations that travel, ignore rules, local renames, and watchers that
# neither wait for a bulk nor forget a save when they are stopped.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"

fill() { # DIRECTORY COUNT
    mkdir -p "$1"
    for i in $(seq "$2"); do echo "$1 $i" >"$1/$i"; done
}

begin() { # FOLDER
    folder=$1
    rm -rf a b c
    fill a/kept 6
}

all_sync() {
    for directory in a b c a; do must sync --two-way "$directory" "$folder"; done
}

is_stored() { # PATH
    shoal 1 stat "$folder$1" >/dev/null 2>&1
}

is_not_stored() { # PATH
    ! is_stored "$1"
}

warns() { # TEXT
    grep -q -- "$1" "$work/stderr" || fail "$folder: no '$1' in: $(cat "$work/stderr")"
}

watcher() { # DIRECTORY
    background "$1" "$SHOAL" sync -d 1 --two-way --watch "$1" "$folder"
    logs "$1" 'whole tree'
}

has_line() { # FILE LINE
    grep -qsx "$2" "$1"
}

found 1 --arcs 4
must bucket create plain
must bucket create tree layout=fs keep=1d
must bucket create locked versioning=enabled
must bucket create secret --encrypt

# ---- confirmations and renames, in each kind of bucket ----

for bucket in plain/a/ tree/a/ locked/a/ secret/; do
    begin "$bucket"
    fill a/zip 20
    mkdir a/zip/empty
    all_sync
    rm -r a/zip
    syncs "a large deletion is held" 1 '.held == 21' a
    syncs "and confirmed" 0 '.removed == 20' a --allow-empty
    rm a/kept/1
    must sync --two-way a "$folder"
    syncs "a machine that was asleep follows, also with the next deletion" 0 '.trashed == 21' b
    holds "a deleted directory stays" [ ! -e b/zip ]

    must undo -r "${folder}zip/"
    all_sync
    must rm -r -f "${folder}zip/"
    syncs "it covers no later loss of the same files" 1 '.held >= 20' b
    syncs "that is confirmed anew" 0 '.trashed == 20' a --allow-empty

    setfattr -n user.colour -v red b/kept/2
    must sync --two-way b "$folder"
    before=$(stat -c %i b/kept/2)
    mv a/kept a/renamed
    must sync --two-way a "$folder"
    syncs "a rename arrives" 0 '.fetched == 5 and .trashed == 5 and .already_stored == .size' b -v
    holds "an old path is listed before a new one" [ "$(jq '[.actions[].action] | . == sort' "$work/stdout")" = true ]
    holds "a renamed file is rewritten" [ "$(stat -c %i b/renamed/2)" = "$before" ]
    holds "it has lost an attribute" [ "$(getfattr --only-values -n user.colour b/renamed/2)" = red ]
    agree "the rename has left nothing behind"
done

begin plain/reader/
fill a/zip 20
log_in_as onlooker --allow read
reads() { # OPTION...
    "$SHOAL" sync -s onlooker --two-way "$@" b "$folder"
}
must sync --two-way a "$folder"
expect 0 "a login that may only read" reads
rm -r a/zip
must sync --two-way --allow-empty a "$folder"
expect 0 "follows a confirmation" reads
must undo -r "${folder}zip/"
expect 0 "and sees the files return" reads
must rm -r -f "${folder}zip/"
refused 1 'held back' "it holds their next loss, although no writer has run" reads
expect 0 "until its user confirms that" reads --allow-empty
expect 1 "it sends no request that is refused" grep 'client onlooker: .*permission denied' 1.log

begin plain/held/
fill a/zip 20
mkdir a/zip/empty
all_sync
must backup backup
must rm -r -f "${folder}zip/"
syncs "a loss in the folder is held" 1 '.held == 21' b
watcher c
logs c 'held back'
syncs "any machine can confirm it" 0 '.trashed == 20' a --allow-empty
syncs "that ends the hold of another" 0 '.trashed == 20 and .held == 0' b
wait_for 90 "and that of a watcher" [ ! -e c/zip ]
stop c
must restore backup "${folder}zip/"
all_sync
must rm -r -f "${folder}zip/"
syncs "it covers no loss of files from a backup" 1 '.held >= 20' b
head -c 9000000 /dev/zero | must put - "$folder.shoal-sync/._confirmed-1"
syncs "a record beyond the limit ends no hold" 1 '.held >= 20' b
warns 'confirmed-1 is not used'
syncs "the next confirmation replaces it" 0 '.trashed == 20' a --allow-empty
syncs "and travels" 0 '.trashed == 20' b

rm -r a/kept
mkdir copy
must sync --back copy "$folder"
syncs "a user empties the folder" 0 '.removed == 6' a --allow-empty --max-delete 6
refused 1 'no files' "the record is no file for a one-way sync" shoal 1 sync --back --delete copy "$folder"

folder=plain/fixture/
rm -r a
mkdir -p a/lost/empty
echo kept >a/kept
for i in 1 2 3 4; do echo "$i" >"a/lost/$i"; done
must sync --two-way a "$folder"
must rm -r -f "${folder}lost/"
syncs "a loss without a record" 1 '.held == 5' a
must put "$e2e/../compat/sync-confirmed-1/confirmed-1" "$folder.shoal-sync/._confirmed-1"
syncs "a record of format 1 confirms it" 0 '.trashed == 4' a

begin plain/edit/
all_sync
mv a/kept/1 a/first
echo edited >b/kept/1
must sync --two-way a "$folder"
syncs "an edit misses a rename" 0 '.stored == 1 and .fetched == 1' b
warns 'b/kept/1 was edited on one machine, and renamed to first on another'

# ---- ignore rules ----

begin plain/rules/
fill a/Videos 3
fill a/build 2
printf '\357\273\277:junk\r\n/build\r\n' >a/.shoalignore
touch a/kept/.1.swp a/kept/film.part a/kept/lu123.tmp a/kept/.DS_Store 'a/kept/.~lock.1#' "a/kept/~\$1.docx"
syncs "junk stays, and the locks of office programs travel" 0 '.stored == 12' a
fill b/build 1
mkdir -p b/.shoal-sync
echo /Videos >b/.shoal-sync/ignore
syncs "both files apply to a first run" 0 '.stored == 0 and .fetched == 9' b
holds "an ignored directory is fetched" [ ! -e b/Videos ]
must sync --two-way c "$folder"

watcher c
echo /Videos >c/.shoal-sync/ignore
rm -r c/Videos
echo later >c/later
wait_for 90 "a later change" is_stored later
stop c
watcher c
all_sync # Its first passes end meanwhile, so no later one reads the rules by chance.
rm c/.shoal-sync/ignore
wait_for 90 "a watcher reloads its own rules, and has deleted nothing" [ -f c/Videos/3 ]
echo :junk >a/.shoalignore
fill c/build 3
rm -r a/build b/build
must sync --two-way a "$folder"
wait_for 90 "and the shared ones" grep -qsx /build c/.shoal-sync/ignore
rm c/.shoal-sync/ignore
wait_for 90 "its user shares the directory" is_stored build/3
stop c

printf ':junk\n/../outside\n*.iso\n' >a/.shoalignore
touch a/disk.iso
refused 1 '.shoalignore:2: it matches nothing' "a bad line stops its machine" shoal 1 sync --two-way a "$folder"
echo /../outside >b/.shoal-sync/ignore
refused 1 'ignore:1: it matches nothing' "a bad line of its own stops a machine" shoal 1 sync --two-way b "$folder"
rm b/.shoal-sync/ignore
printf ':junk\n*.iso\n' >a/.shoalignore
all_sync

touch b/Videos/.DS_Store c/Videos/disk.iso
rm -r a/Videos
must sync --two-way a "$folder"
syncs "junk goes with its directory" 0 '.trashed == 3' b
holds "the directory stays" [ ! -e b/Videos ]
holds "junk is not in the trash" [ -n "$(find b/.shoal-sync/trash -name .DS_Store)" ]
syncs "another ignored file keeps it" 0 '.trashed == 3' c
warns 'c/Videos: it was deleted or renamed, but its ignored files stay'
watcher c
all_sync
rm c/Videos/disk.iso
wait_for 90 "a watcher notices the remedy" [ ! -e c/Videos ]
stop c

echo /build/1 >b/.shoal-sync/ignore
rm -r b/build
must sync --two-way b "$folder"
warns 'its ignored files stay'
holds "an ignored file is removed" is_stored build/1
must sync --two-way b "$folder"
holds "the warning is repeated" [ ! -s "$work/stderr" ]

begin plain/odd/
fill a/Private 1
mkdir -p a/work/thesis.tmp a/.shoal-sync
echo draft >a/work/thesis.tmp/draft
echo own >a/kept/own.part
printf '/Private\n/kept/own.part\n' >a/.shoal-sync/ignore
echo :junk >rules
must sync --two-way --include 1 --exclude /work/thesis.tmp a "$folder"
holds "an option overrides the rules of the machine" is_not_stored Private/1
must put rules "$folder.shoalignore"
must rm -r -f "${folder}kept/"
must rm -r -f "${folder}work/"
syncs "a directory is no junk, nor is a file that another rule ignores" 0 '.trashed == 6' a --allow-empty
holds "one of them is gone" cat a/work/thesis.tmp/draft a/kept/own.part >/dev/null

begin plain/rival/
must put rules "${folder}kept"
syncs "a file does not give way under a name that is left out" 1 '.removed == 0' a --only /kept
warns 'rename one of the two'
mv a/kept a/other
syncs "the remedy helps" 0 '.fetched == 1' a --only /kept

begin plain/clutter/
mkdir b
echo one >a/.DS_Store
echo two >b/.DS_Store
must sync --two-way a "$folder"
syncs "without rules, clutter travels, but makes no conflict copy" 0 '.conflicts == [] and .fetched == 7' b

# ---- watchers ----

begin plain/watch/
fill a/many 300
random_file a/many/film 3000000
watcher a
grep -q 'whole tree: 307 copied' a.log || fail "the first line precedes the bulk: $(cat a.log)"
watcher b
before=$(stat -c %i b/many/film b/many/300)
mv a/many a/moved
wait_for 90 "a rename between watchers" [ ! -e b/many ]
holds "a watcher rewrites a renamed file" [ "$(stat -c %i b/moved/film b/moved/300)" = "$before" ]
cp -p a/moved/film a/copy
wait_for 90 "a copy with the same time arrives too" [ -f b/copy ]
stop b
grep -q incomplete a.log b.log && fail "a rename fails: $(cat a.log b.log)"

kill -STOP "$(cat a.pid)"
echo last >a/kept/1
random_file a/document 2000000
kill -TERM "$(cat a.pid)"
kill -CONT "$(cat a.pid)"
wait "$(cat a.pid)" || fail "the watcher ends with status $?"
must sync --two-way b "$folder"
holds "a stopped watcher forgets a save" has_line b/kept/1 last
holds "or a larger one" cmp -s a/document b/document
ok "a stopped watcher first stores its saves"
