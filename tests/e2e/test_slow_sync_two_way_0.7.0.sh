#!/bin/sh
# Release 0.7.0 hides accepted losses. A two-way sync through it holds the deletions of local files, until the upgrade.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"

new=$SHOAL
SHOAL=$TOOLS/shoal-216dff9a
sh "$e2e/build_release.sh" 216dff9a "$SHOAL" || exit
cd "$work" || exit 1

sync_of() { # DIRECTORY [OPTION...]
    "$new" sync --two-way -d "$work/1" "$@" docs/family/
}

found 1 --arcs 4
mkdir a b
for name in edited renamed confirmed restored pending deleted kept; do
    echo $name >a/$name
done
expect 0 "the first machine stores its files" sync_of a
expect 0 "the second machine fetches them" sync_of b

echo more >>a/edited
mv a/renamed a/moved
expect 0 "an edit and a rename are stored" sync_of a
expect 0 "they are not held" sync_of b
diff -r -x .shoal-sync a b || fail "the directories differ"

rm a/confirmed
expect 0 "a deletion reaches the swarm" sync_of a
expect 1 "the other machine holds it" sync_of b
grep -q 'upgrade its nodes' "$work/stderr" || fail "no remedy: $(cat "$work/stderr")"
[ -e b/confirmed ] || fail "the file is gone"
expect 0 "--allow-empty confirms it" sync_of b --allow-empty
[ ! -e b/confirmed ] || fail "the confirmed deletion is held"

rm a/restored
expect 0 "another deletion reaches the swarm" sync_of a
expect 1 "that is held too" sync_of b
expect 0 "--restore-held stores the file again" sync_of b --restore-held
expect 0 "the first machine fetches it" sync_of a
[ -e a/restored ] || fail "the file has not returned"

rm a/pending
expect 0 "a last deletion reaches the old swarm" sync_of a
expect 1 "it is held before the upgrade" sync_of b

is_finalized() {
    shoal 1 upgrade --json | jq -e '.active >= 14' >/dev/null
}
SHOAL=$new
stop_node 1
start 1
wait_for 90 "the upgrade is finalized" is_finalized
expect 1 "the upgrade ends no hold" sync_of b
expect 0 "--allow-empty does" sync_of b --allow-empty
rm a/deleted
expect 0 "a deletion reaches the upgraded swarm" sync_of a
expect 0 "it is not held" sync_of b
diff -r -x .shoal-sync a b || fail "the directories differ"
