#!/bin/sh
# Made a base in format 1 with the identities of local files. Run it with SHOAL set to the program.
# shellcheck shell=dash source=tests/e2e/lib.sh
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../e2e/lib.sh"
cd "$work" || exit 1
export XDG_CONFIG_HOME="$work/config"

found 1 --arcs 4
mkdir -p a/Private
echo /Private/ >a/.shoalignore
echo letter >a/letter
expect 0 "a folder" shoal 1 sync --two-way a docs/family/
mv a/Private away
expect 0 "an ignored directory has left" shoal 1 sync --two-way a docs/family/
cp a/.shoal-sync/base "$here/base"
