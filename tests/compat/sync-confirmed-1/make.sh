#!/bin/sh
# Made the record of confirmations in format 1. Run it with SHOAL set to the program.
# shellcheck shell=dash source=tests/e2e/lib.sh
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../e2e/lib.sh"
cd "$work" || exit 1

found 1 --arcs 4
mkdir -p tree/lost/empty
echo kept >tree/kept
for i in 1 2 3 4; do echo "$i" >"tree/lost/$i"; done
expect 0 "a first run" shoal 1 sync --two-way tree docs/family/
rm -r tree/lost
expect 0 "a confirmation" shoal 1 sync --two-way --allow-empty tree docs/family/
expect 0 "its record" shoal 1 get docs/family/.shoal-sync/._confirmed-1 "$here/confirmed-1"
