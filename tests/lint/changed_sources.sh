#!/bin/sh
# changed_sources.sh: prints the C files that changed since the commit in passed.txt. For a header, it prints one
# file that includes it. It runs at the top of the tree, and prints all C files if the history lacks that commit.
set -eu
. "$(dirname "$0")/common.sh"

if ! changed=$(changed_files); then
    sources | grep '\.c$'
    exit
fi

includer_of() { # HEADER
    headers=$1
    seen=
    while [ "$headers" != "$seen" ]; do
        seen=$headers
        patterns=$(echo "$headers" | sed 's/.*/#include "&"/; s|\(.*"\)cli/lib/\(shoal.*\)|&\n\1\2|')
        includers=$(sources | xargs grep -lF "$patterns" || true)
        echo "$includers" | grep -xF "${1%.h}.c" && return
        echo "$includers" | grep -m 1 '\.c$' && return
        headers=$(printf '%s\n' "$headers" "$includers" | grep . | sort -u)
    done
}

echo "$changed" | while read -r file; do
    case $file in
    *.c) echo "$file" ;;
    *.h) includer_of "$file" ;;
    esac
done | sort -u
