#!/bin/sh
# Made a base in format 1 with the rows that follow ignored paths. Run it with SHOAL set to the program.
# shellcheck shell=dash source=tests/e2e/lib.sh
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../e2e/lib.sh"
cd "$work" || exit 1
export XDG_CONFIG_HOME="$work/config"

found 1 --arcs 4
mkdir -p a/home/Private
echo /home/Private/ >a/.shoalignore
echo letter >a/home/letter
echo diary >a/home/Private/diary
expect 0 "a folder" shoal 1 sync --two-way a docs/family/
mv a/home a/house
expect 0 "a renamed parent" shoal 1 sync --two-way a docs/family/
cp a/.shoal-sync/base "$here/base"
