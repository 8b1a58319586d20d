#!/bin/sh
# subjects.sh ROOT BUILD: every test has a subject, and each folder of unit tests is named after one.
set -eu
. "$(dirname "$0")/common.sh"
list=$(mktemp -d)
trap 'rm -rf "$list"' EXIT
cp "$2/CTestTestfile.cmake" "$list" # In BUILD, a second ctest would replace the log of the one that runs.
cd "$1"
subjects=$(sh tests/subjects.sh list)

{
    ctest --test-dir "$list" -N | sed -n 's/^ *Test *#[0-9]*: //p' >"$list/tests"
    sh tests/subjects.sh select "$subjects" <"$list/tests" >"$list/selected"
    grep -vxFf "$list/selected" "$list/tests" | sed 's,$, has no subject in tests/subjects.txt,'
    for folder in tests/unit/*/; do
        echo "$subjects" | grep -qx "$(basename "$folder")" || echo "$folder is not named after a subject"
    done
} 2>&1 | fail_if_any
