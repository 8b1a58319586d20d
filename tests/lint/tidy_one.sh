#!/bin/sh
# tidy_one.sh BUILD FILE: one file for tidy.sh, from the root of the tree.
set -eu
. "$(dirname "$0")/common.sh"
tidy=$(pinned clang-tidy 14.0.6)
mkdir -p "$LINT_CACHE/tidy"
build=$1
file=$2
# Where -MM fails (a header is missing) it names nothing, and clang-tidy says why.
read_files="$file $(clang -MM -std=c17 -D_GNU_SOURCE -I. -I"$build/generated" "$file" 2>/dev/null | sed -e 's/^[^:]*://' -e 's/\\$//')"
digest=$({ cat .clang-tidy "$0" $read_files; echo "$file"; } | sha256sum | cut -d' ' -f1)
[ ! -e "$LINT_CACHE/tidy/$digest" ] || exit 0
# The analyzer leaves a function after so many states. By default it looks at ten times as many, for up to ten times as long.
states=
for word in -Xclang -analyzer-config -Xclang max-nodes=20000; do states="$states --extra-arg=$word"; done
output=$("$tidy" -p "$build" --quiet $states "$file" 2>&1) && : >"$LINT_CACHE/tidy/$digest" && exit 0
# One call, so that the findings of two files do not mix.
printf '%s\n' "$output" | grep -v ' warnings\? .*generated\.$'
exit 1
