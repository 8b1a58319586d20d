#!/bin/sh
# tidy.sh ROOT BUILD [changed]: clang-tidy over every C file with the compile commands of BUILD, one process per processor.
# With "changed", it checks only the files that changed since the commit in passed.txt.
# A file that passed is not looked at again until it, a header it includes, or .clang-tidy changes: the user's cache
# directory holds one empty file per digest of all that.
set -eu
. "$(dirname "$0")/common.sh"
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$2" && pwd)
cd "$1"
need clang
[ -e "$build/compile_commands.json" ] || { echo "lint: no compile_commands.json in $build" >&2; exit 1; }
jobs=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
files=$(sources | grep '\.c$')
if [ $# -gt 2 ]; then
    files=$(sh "$here/changed_sources.sh")
fi
# The files for Windows and macOS need the headers of those systems.
echo "$files" | grep -vE '/(windows|macos)/' | xargs -r -P "$jobs" -n 1 sh "$here/tidy_one.sh" "$build"
