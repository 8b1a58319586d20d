#!/bin/sh
# program.sh DIRECTORY: prints the path of the previous release's program. The first call builds it from the git history, and
# keeps it in DIRECTORY. The exit status is 77 if the checkout lacks the commit.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
top=$here/../../..
read -r commit _ <"$here/release.txt"
program=$(realpath "$1")/shoal-$commit
echo "$program"
exec >&2 9>"$program.lock"

flock 9
[ ! -x "$program" ] || exit 0
git -C "$top" cat-file -e "$commit^{commit}" 2>/dev/null || { echo "skip: commit $commit is not in this checkout"; exit 77; }

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git -C "$top" archive "$commit" | tar -x -C "$tree"
export CCACHE_BASEDIR="$tree"
if ! (cd "$tree" && cmake --preset release -DCMAKE_C_FLAGS_RELEASE='-O1 -w -DNDEBUG' &&
    cmake --build build/release --target shoal) >"$tree/build.log" 2>&1; then
    tail -n 20 "$tree/build.log"
    echo "FAIL  release $commit does not build"
    exit 1
fi
cp "$tree/build/release/shoal" "$program.new"
mv "$program.new" "$program"
