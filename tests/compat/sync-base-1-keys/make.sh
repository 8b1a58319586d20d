#!/bin/sh
# Made a base in format 1 with the keys that release 0.9.0 has added. Run it with SHOAL set to the program.
# shellcheck shell=dash source=tests/e2e/lib.sh
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../e2e/lib.sh"
cd "$work" || exit 1
export XDG_CONFIG_HOME="$work/config"

reads() { # WHAT
    expect 0 "$1" "$SHOAL" sync -s reader --two-way b docs/family/
}

found 1 --arcs 4
expect 0 "a bucket" shoal 1 bucket create docs versioning=enabled
shoal 1 invite --client --name reader --allow read | "$SHOAL" login --as reader || fail "no login"
mkdir -p a/zip
echo kept >a/kept
for i in $(seq 20); do echo "$i" >"a/zip/$i"; done
expect 0 "a folder" shoal 1 sync --two-way a docs/family/
reads "a login that may only read"
rm -r a/zip
expect 0 "a confirmed deletion" shoal 1 sync --two-way --allow-empty a docs/family/
reads "the reader follows it"
expect 0 "the files return" shoal 1 undo -r docs/family/zip/
reads "the reader ignores the confirmation"
cp b/.shoal-sync/base "$here/base"
