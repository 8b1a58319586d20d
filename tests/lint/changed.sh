#!/bin/sh
# changed.sh COUNT: of the paths on standard input, prints those with uncommitted changes, and then the COUNT most
# recently committed ones. It runs at the top of the tree, and prints nothing outside a git checkout.
set -eu
paths=$(mktemp)
trap 'rm -f "$paths"' EXIT
cat >"$paths"
[ -e .git ] && git rev-parse HEAD >/dev/null 2>&1 || exit 0

{
    { git diff --name-only HEAD && git ls-files --others --exclude-standard; } | grep -xFf "$paths" || true
    git log -n 200 --no-renames --name-only --format= | grep -xFf "$paths" | awk -v count="$1" '!seen[$0]++ && ++n <= count'
} | awk '!seen[$0]++'
