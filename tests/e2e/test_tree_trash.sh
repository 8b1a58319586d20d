#!/bin/sh
# The download of a tree moves local edits, and files that were never stored, to a trash outside the tree.
# shellcheck shell=dash source=tests/e2e/isolated.sh
. "$(dirname "$0")/isolated.sh"
# shellcheck source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"
export SHOAL_DATA="$work/1" TMPDIR="$work/tmp"
trash=$XDG_STATE_HOME/shoal/trash
mkdir tmp small

at_end() {
    umount -l "$work/small" 2>/dev/null
}

begin() { # NAME [SETTING...]
    local i
    folder=$1/
    must bucket create "$@"
    rm -rf src www "$trash"
    mkdir -p src/d
    for i in 1 2 3 4 5 6 7 8; do echo "page $i" >"src/d/$i"; done
    touch -d '1 hour ago' src/d/*
    must sync src "$folder"
    must sync --back www "$folder"
}

# Sets $kept.
trashes() { # COUNT WHAT COMMAND...
    local count="$1" what="$2"
    shift 2
    "$@" --json >stdout 2>stderr || fail "$what: $(cat stderr)"
    [ "$(jq .trashed stdout)" -eq "$count" ] || fail "$what: $(cat stdout stderr)"
    kept=$(jq -r '.trash // ""' stdout)
    [ -z "$kept" ] || [ "$(find "$kept" ! -type d | wc -l)" -eq "$count" ] || fail "$what: $(find "$kept")"
    ok "$what"
}

back() { # [OPTION...]
    "$SHOAL" sync --back --delete www "$folder" "$@"
}

has() { # FILE TEXT
    [ "$(cat "$1")" = "$2" ] || fail "$1 does not hold '$2'"
}

found 1 --arcs 4

begin plain
echo edit >www/d/1
mkdir www/uploads
echo secret >www/uploads/new
chmod 600 www/uploads/new
ln -s nowhere www/link
trashes 3 'a dry run counts the files' back --dry-run
holds 'a dry run creates no trash' test ! -e "$trash"
trashes 3 'an edit, a new file and a link go to the trash' back
holds 'it names the place' grep -q "kept for [0-9]* days in $kept" stderr
holds 'the tree matches its source' diff -r src www
has "$kept/d/1" edit
has "$kept/uploads/new" secret
holds 'the link is kept' test "$(readlink "$kept/link")" = nowhere
holds 'the trash is private' test "$(stat -c %a "$kept" "$kept/uploads/new" | xargs)" = '700 600'
expect 0 'a copy of the home directory' "$SHOAL" put -r "$XDG_STATE_HOME" home/
holds 'it leaves out the trash' test -z "$("$SHOAL" ls -r home/ | grep uploads)"
for round in 1 2 3; do
    echo "round $round" >www/d/1
    back -q 2>stderr || fail "round $round"
    grep -q "$trash" stderr || fail 'a quiet run does not name the trash'
done
holds 'versions of one path stay apart' test "$(cat "$trash"/*/d/1 | sort | xargs)" = 'edit round 1 round 2 round 3'
echo edit >www/d/2
must sync --back www "$folder"
holds 'the summary counts the files' grep -q '1 moved to the trash' stdout
echo edit >www/d/2
trashes 1 'get -r keeps an edit' "$SHOAL" get -r "$folder" www
echo edit >www/d/2
trashes 1 'so does cp -r' "$SHOAL" cp -r "$folder" ./www
echo edit >www/d/2
trashes 1 'cp -r takes another place' "$SHOAL" cp -r "$folder" ./www --trash other
echo edit >www/d/2
trashes 0 'or none' "$SHOAL" cp -r --no-trash "$folder" ./www
touch -r www/d/3 reference
echo 'edit 3' >www/d/3
touch -r reference www/d/3
trashes 1 'an edit that keeps size and time is kept' back
rm www/d/4
mkdir www/d/4
echo inside >www/d/4/file
trashes 1 'so is a directory that gives way to a file' back
ln src/d/5 src/d/hard
must sync src "$folder"
echo mine >www/d/hard
trashes 1 'and a file that gives way to a hard link' back
echo 'both names' >src/d/5
must sync src "$folder"
trashes 0 'the replacement of one name of a file is no edit of the other' back
mv src/d/hard src/d/renamed
must sync --delete src "$folder"
trashes 0 'nor is a new link to it' back
echo 'third text' >src/d/5
must sync src "$folder"
trashes 2 'an edit of both names during the run is kept, although it has their size and time' \
    env ASAN_OPTIONS="$ASAN_OPTIONS:verify_asan_link_order=0" LD_PRELOAD="$TOOLS/libchanging_file.so" \
    CHANGING_AT_SYNC=www/d/5 "$SHOAL" sync --back --delete www "$folder"
has "$kept/d/5" bothchanged
echo edit >www/d/1
trashes 0 '--no-trash keeps nothing' back --no-trash

begin stored
trashes 0 'get -r over equal files needs no trash' "$SHOAL" get -r "$folder" www
echo 'new page' | put 1 - "${folder}d/1"
must rm "${folder}d/2"
cp www/d/3 www/copy
rm -r "$XDG_STATE_HOME"
trashes 0 'nor do old versions and copies, without a base' back
echo 'part' | put 1 - parts/a
must compose "${folder}joined" parts/a parts/a
back -q
trashes 0 'nor a composed file' "$SHOAL" get -r "$folder" www
touch www/empty
trashes 1 'an empty file is kept' back
touch www/empty
must put www/empty "${folder}blank"
trashes 0 'but not if the folder has one' back

begin crowded
for n in 1 2 3 4 5 6 7 8 9; do echo "draft $n" >"www/$n"; done
refused 1 'held back; to delete them.*--no-hold.*move to the trash; only if' 'many new files are held' back
trashes 9 '--no-hold moves them to the trash' back --no-hold

begin forgetful versions=0
echo 'new page' | put 1 - "${folder}d/1"
must rm --now "${folder}d/2"
trashes 0 'nor unedited copies of files that the swarm has erased' back

begin mirrored
mirror mirror --back www "$folder"
echo edit >www/d/1
echo 'new page' | put 1 - "${folder}d/1"
logs mirror "days in $trash"
stop mirror
has "$trash"/*/d/1 edit
ok 'a mirror keeps an edit'

begin homeless
echo edit >www/d/1
trashes 1 'without a home directory, the trash is in TMPDIR' env -u HOME -u XDG_STATE_HOME "$SHOAL" sync --back www "$folder"
has "$TMPDIR/shoal-trash-$(id -u)"/*/d/1 edit
rm -r "${TMPDIR:?}"/*
echo edit >www/d/1
trashes 1 'likewise if the tree holds the home directory' env XDG_STATE_HOME="$work/www/state" "$SHOAL" get -r "$folder" www
holds 'the tree has no trash' test ! -e www/state
echo edit >www/d/1
touch -d '2 hours ago' www/d/1
ln -s www/d alias
refused 1 'd/1: it stays.*inside the tree' 'a trash in the tree is refused' back --trash alias
rm -r "${TMPDIR:?}"/*
ln -s "$work/src" "$TMPDIR/shoal-trash-$(id -u)"
refused 1 'd/1: it stays' 'so is one behind a planted link' back --trash "$TMPDIR"
has www/d/1 edit

begin expiring
old=$trash/$(date -ud '31 days ago' +%Y-%m-%dT%H%M%SZ)-www
young=$trash/$(date -ud '6 days ago' +%Y-%m-%dT%H%M%SZ)-www
mkdir -p "$old/d" "$young" "$trash/0-mine"
ln -s "$work/src" "$old/d/link"
back -q
holds 'only an old run expires' test ! -e "$old" -a -e "$young" -a -e "$trash/0-mine" -a -e src/d/1
ok 'the trash expires'

mount -t tmpfs -o size=1m none small || skip 'it cannot mount a tmpfs'
begin distant
echo edit >www/d/1
chmod 640 www/d/1
touch -d '2020-01-01' www/d/1 reference
ln -s nowhere www/link
trashes 2 'a trash on another file system gets copies' back --trash small
has "$kept/d/1" edit
holds 'a copy has its mode and time' test "$(stat -c '%a %Y' "$kept/d/1")" = "640 $(stat -c %Y reference)"
mkdir www/uploads
random_file www/uploads/large 1020000
cp www/uploads/large www/d/2
cp www/d/2 large
expect 1 'a trash without space fails the run' back --trash small
holds 'it gives the cause and the remedy' grep -q 'd/2: it stays.*No space.*--trash DIR or --no-trash' stderr
holds 'the edit stays' cmp large www/d/2
rm www/d/2
refused 1 'large: it stays' 'a file that would be deleted stays too' back --trash small
holds 'the new file stays' cmp large www/uploads/large
holds 'failed runs leave nothing behind' test "$(find small -mindepth 2 -maxdepth 2 | wc -l)" -eq 1
trashes 1 'another place takes it' back --trash elsewhere
holds 'it is whole' cmp large "$kept/uploads/large"

rm -r small/*
must sync --back small/www "$folder"
random_file small/www/large 900000
cp small/www/large large
cat /dev/zero >small/filler 2>/dev/null
trashes 1 'a full disk needs no space for its own trash' "$SHOAL" sync --back --delete --trash small small/www "$folder"
holds 'it is whole' cmp large "$kept/large"
