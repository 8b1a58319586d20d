#!/bin/sh
# After a recorded rollback, get warns before it replaces a local file with other content. get -r uses the trash.
. "$(dirname "$0")/lib.sh"

cd "$work" || exit 1
export SHOAL_DATA="$work/1" XDG_STATE_HOME="$work/state"

is_silent() { # WHAT ARGUMENT...
    what=$1
    shift
    expect 0 "$what" "$SHOAL" get "$@"
    [ ! -s stderr ] || fail "$what: $(cat stderr)"
}

warns() { # WHAT ARGUMENT...
    what=$1
    shift
    rm -r copy && cp -a later copy
    refused 0 'may have lost data.*copy/[ab]; .*--no-clobber' "$what" "$SHOAL" get "$@"
}

found 1 --arcs 4 --replicas 1
mkdir tree
echo early | tee tree/a tree/b >tree/same
ln -s same tree/link
random_file part 300000
expect 0 'a tree' "$SHOAL" put -r tree docs/
expect 0 'a part' "$SHOAL" put part parts/part
expect 0 'a file whose digest is not that of its content' "$SHOAL" compose docs/composed parts/part parts/part
stop_node 1
cp -a --sparse=always 1 image
start 1
expect 0 'a copy' "$SHOAL" get -r docs/ copy
echo later | "$SHOAL" put - docs/a || fail 'cannot store a version of the same size'
echo much later | "$SHOAL" put - docs/b || fail 'cannot store a longer version'
is_silent 'no loss, for one file' docs/a copy/a
is_silent 'no loss, for a tree' -r docs/ copy
expect 0 'a reader with a bookmark' "$SHOAL" sync --back later docs/

stop_node 1
rm -r 1 && mv image 1
start 1
expect 1 'it records the rollback' "$SHOAL" sync --back later docs/

is_silent 'a new directory' -r docs/ new
is_silent 'equal files' -r docs/ new
is_silent 'equal operands' docs/same docs/composed copy
is_silent 'the other files are excluded' -r --exclude a --exclude b docs/ copy
is_silent '--no-clobber' -r --no-clobber docs/ copy
is_silent '--no-clobber for one file' --no-clobber docs/a copy
is_silent 'standard output' docs/a -
diff -r later copy || fail 'a later version is gone'

warns 'one file' docs/a copy/a
warns 'with --resume' --resume docs/b copy/b
warns 'several files' docs/same docs/a docs/b copy
rm -r copy && cp -a later copy
refused 0 'would move to the trash: 2' 'a dry run' "$SHOAL" get -r --dry-run docs/ copy
refused 0 'are kept for' 'a tree' "$SHOAL" get -r --json docs/ copy
[ "$(jq -c '[.fetched, .trashed, .failed]' stdout)" = '[5,2,0]' ] || fail "the summary is $(cat stdout)"
diff -r new copy || fail 'a later version is still in the tree'
cmp later/b "$(jq -r .trash stdout)/b" || fail 'the trash lacks a later version'

expect 0 'the end of the loss' "$SHOAL" lost --accept
is_silent 'an accepted loss' docs/a docs/b later
