#!/bin/sh
# Ignore rules in a folder with machines of this release and of the previous one.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
need_previous

old_syncs() { # DIRECTORY...
    for directory; do
        "$old" sync -d 1 --two-way "$directory" "$folder" >"$work/stdout" 2>&1 || fail "$folder: $(cat "$work/stdout")"
    done
}

is_private() {
    ! shoal 1 ls -r "$folder" | grep -q diary || fail "$folder: stored: $(shoal 1 ls -r "$folder")"
}

# The previous release has synced both directories. Only b has a diary.
begin() { # NAME RULE
    folder=plain/$1/
    rm -rf a b
    mkdir -p a b/Private
    echo "$2" >a/.shoalignore
    echo letter >a/letter
    echo b >b/Private/diary
    old_syncs a b
}

found 1 --arcs 4

begin shared Private/
syncs "a base upgrades without a transfer" 0 '.stored + .fetched == 0 and .conflicts == []' b
printf '*.iso\r\n' | iconv -t UTF-16LE >>a/.shoalignore
echo more >>a/letter
old_syncs a
echo new >b/new
syncs "the mistake of an old machine stops no new one" 0 '.stored == 1 and .fetched == 2' b
rm a/.shoalignore
old_syncs a
syncs "an old machine uncovers nothing on a new one" 0 '.stored == 0 and .trashed == 1' b
old_syncs b
is_private
ok "the previous release continues the base, and obeys the added rule"

begin guessed 'Private/ # mine'
echo more >>b/letter
syncs "a line that was guessed still protects, and edits travel" 0 '.stored == 1' b
shows "the status names that line" b '.examples[0].detail | startswith("line 1: a comment")'
echo :junk >a/.shoalignore
old_syncs a
syncs "its end uncovers nothing" 0 '.stored == 0' b
is_private

begin conflict Private/
echo '*.iso' >a/.shoalignore
echo '*.tmp' >>b/.shoalignore
old_syncs a b
syncs "the rules of a conflict copy still apply" 0 '.stored == 0' b
rm b/.shoalignore.conflict-*
syncs "and its end uncovers nothing" 0 '.stored == 0 and .removed == 1' b
is_private

begin rollback Private/
syncs "a machine is upgraded" 0 '.stored == 0' b
echo '*.iso' >>a/.shoalignore
echo Tax/ >>b/.shoalignore
mkdir b/Tax
echo b >b/Tax/diary
old_syncs a b
syncs "the rules of a conflict during a rollback outlast the second upgrade" 0 '.stored == 0' b
is_private
