#!/bin/sh
# mutate.sh BUILD NAME: builds a program with mutations/NAME.patch, and prints its path. It writes only below
# BUILD/mutants. As in tests/sim/mutate.sh, the patched file is compiled again and linked in front of the libraries.
set -eu
[ $# -eq 2 ] || {
    echo 'usage: mutate.sh BUILD NAME' >&2
    exit 2
}
here=$(cd "$(dirname "$0")" && pwd)
patch=$here/mutations/$2.patch
file=$(sed -n 's|^+++ b/||p' "$patch")
cd "$1"
directory=$PWD/mutants/soak-$2
mkdir -p "$directory"
ninja shoal >&2
patch --quiet --fuzz=0 --output="$directory/mutant.c" "$here/../../$file" "$patch" >&2

object=$(ninja -t targets all | sed -n "s|^\(CMakeFiles/shoal_[a-z]*\.dir/$file\.o\): .*|\1|p")
compile=$(ninja -t commands "$object" | tail -n 1 | sed -e 's| -MD -MT [^ ]* -MF [^ ]*||' -e 's| -o .*||')
link=$(ninja -t commands shoal | tail -n 1 | sed "s| -o shoal | -o $directory/shoal $directory/mutant.o |")
eval "$compile -w -o $directory/mutant.o -c $directory/mutant.c"
eval "$link"
echo "$directory/shoal"
