#!/bin/sh
# A sample has the requested size, and reaches every line over time.
set -eu
unset SAMPLE_KEY SAMPLE_ALL
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/tests"
(cd "$(dirname "$0")/../.." && cp sample.sh "$work/tests") # outside any git checkout

pick() { # KEY COUNT
    seq 10 | SAMPLE_KEY=$1 sh "$work/tests/sample.sh" pick "$2" lines
}

expect() { # WHAT FOUND WANTED
    [ "$2" != "$3" ] || return 0
    echo "FAIL  $1: '$2', not '$3'"
    exit 1
}

for key in $(seq 20); do
    pick "$key" 3
done >"$work/picked"
expect "the size of 20 samples" "$(wc -l <"$work/picked")" 60
expect "the lines of 20 samples" "$(sort -nu "$work/picked")" "$(seq 10)"
expect "a full hash" "$(pick 0123456789abcdef 3)" "$(pick 0123456789ab 3)"
expect "a short list" "$(pick 1 11 | sort -n)" "$(seq 10)"
expect "no key and no git" "$(pick '' 3 | wc -l)" 3
export SAMPLE_ALL=1
expect "everything" "$(pick 1 3 | sort -n)" "$(seq 10)"
