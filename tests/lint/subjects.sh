#!/bin/sh
# subjects.sh ROOT BUILD: every test and every source file of the product has a subject, and subjects.txt names no
# source that is gone.
set -eu
. "$(dirname "$0")/common.sh"
list=$(mktemp -d)
trap 'rm -rf "$list"' EXIT
cp "$2/CTestTestfile.cmake" "$list" # In BUILD, a second ctest would replace the log of the one that runs.
cd "$1"

{
    {
        ctest --test-dir "$list" -N | sed -n 's/^ *Test *#[0-9]*: //p'
        sources | grep -v '^tests/'
    } | sh tests/subjects.sh of | sed -n 's,^\t\(.*\),\1 has no subject in tests/subjects.txt,p'
    for folder in tests/unit/*/; do
        sh tests/subjects.sh list | grep -qx "$(basename "$folder")" || echo "$folder is not named after a subject"
    done
    awk '$2 == "sources" { for (i = 3; i <= NF; i++) print $i }' tests/subjects.txt | while read -r prefix; do
        ls -d "$prefix"* >/dev/null
    done
} 2>&1 | fail_if_any
