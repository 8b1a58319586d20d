#!/bin/sh
# run.sh NAME [ARGUMENT...]: runs tests/e2e/test_NAME.sh of the previous release against $SHOAL and this tree's Python
# package. It passes if exactly the checks in expected_failures.txt fail. PREVIOUS_RELEASE selects another commit.
set -eu
export LC_ALL=C
here=$(cd "$(dirname "$0")" && pwd)
read -r release _ <"$here/release.txt"
release=${PREVIOUS_RELEASE:-$release}
top=$here/../../..
name=$1
shift

git -C "$top" cat-file -e "$release^{commit}" 2>/dev/null || { echo "skip: commit $release is not in this checkout"; exit 77; }
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
chmod 755 "$tree" # Some tests run scripts as another user.
(cd "$top" && cp -R CMakeLists.txt cli crypto dht node "$tree")
git -C "$top" archive "$release" tests cli/manual CHANGELOG.md | tar -x -C "$tree" # Some tests run their examples.

awk -F ' [|] ' -v name="$name" '
    /^(#|$)/ { next }
    $2 == "" || $3 !~ /^(corrected|reworded|dropped|internal): ./ { print "FAIL  no check or no valid reason: " $0 >"/dev/stderr"; exit 1 }
    $1 == name { print $2 }' "$here/expected_failures.txt" >"$tree/expected"
awk -F ' [|] ' -v name="$name" '$1 == name && NF == 3 { print $2 }' "$here/expected_failures.txt" >"$tree/required"
cat "$here/record.sh" >>"$tree/tests/e2e/lib.sh"
touch "$tree/failed"

status=0
PREVIOUS_TREE=$tree PYTEST_ADDOPTS=-rfEs sh "$tree/tests/e2e/test_$name.sh" "$@" >"$tree/output" 2>&1 || status=$?
cat "$tree/output"
if grep -vFf "$tree/expected" "$tree/failed"; then
    echo "FAIL  the checks above pass with release $release, and programs that rely on them must keep working"
    exit 1
fi
[ "$status" -eq 0 ] || exit "$status"
while read -r check; do
    grep -qF -- "$check" "$tree/failed" || { echo "FAIL  expected_failures.txt lists a check that passes: $check"; exit 1; }
done <"$tree/required"
