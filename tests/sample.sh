#!/bin/sh
# Chooses every sample of the tests by one key, so that a commit always has the same samples.
#   sample.sh key              print the key: $SAMPLE_KEY, or the commit's hash, or outside a git checkout the date
#   sample.sh number NAME      print a number below 2^31; each NAME gets an independent one
#   sample.sh pick COUNT NAME  print COUNT lines of standard input, or all lines if $SAMPLE_ALL is set
set -eu
top=$(dirname "$0")/..

key() {
    if [ -n "${SAMPLE_KEY:-}" ]; then
        echo "$SAMPLE_KEY"
    elif [ -e "$top/.git" ] && commit=$(git -C "$top" rev-parse HEAD 2>/dev/null); then
        printf '%.12s\n' "$commit"
    else
        date -u +%F
    fi
}

# Only twelve characters of the key count, so that a full hash selects the same sample as the printed one.
number() { # NAME
    digest=$(printf '%.12s %s' "$(key)" "$1" | sha256sum | cut -c 1-8)
    echo $((0x$digest / 2))
}

# It shuffles with MINSTD, because rand() differs between implementations of awk.
pick() { # COUNT NAME
    awk -v random="$(number "$2")" '{ random = random * 48271 % 2147483647; printf "%d\t%s\n", random, $0 }' |
        sort -n | cut -f 2- | awk -v count="$1" -v all="${SAMPLE_ALL:-}" 'all != "" || NR <= count'
}

case ${1:-}:$# in
key:1 | number:2 | pick:3) "$@" ;;
*)
    echo "usage: sample.sh key | number NAME | pick COUNT NAME" >&2
    exit 2
    ;;
esac
