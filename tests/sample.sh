#!/bin/sh
# Chooses every sample of the tests by the recent changes and by one key, so that a commit always has the same samples.
#   sample.sh key              print the key: $SAMPLE_KEY, or the commit's hash, or outside a git checkout the date
#   sample.sh number NAME      print a number below 2^31; each NAME gets an independent one
#   sample.sh order NAME       sort the lines of standard input, which may begin with a test or a source file: first the
#                              subjects of the latest change, then those of the day before it, then the rest; each by the key
#   sample.sh pick COUNT NAME  print the first COUNT lines of that order, or all lines if $SAMPLE_ALL is set
set -eu
top=$(dirname "$0")/..

has_git() {
    [ -e "$top/.git" ] && git -C "$top" rev-parse HEAD >/dev/null 2>&1
}

key() {
    if [ -n "${SAMPLE_KEY:-}" ]; then
        echo "$SAMPLE_KEY"
    elif has_git; then
        printf '%.12s\n' "$(git -C "$top" rev-parse HEAD)"
    else
        date -u +%F
    fi
}

# Only twelve characters of the key count, so that a full hash selects the same sample as the printed one.
number() { # NAME
    digest=$(printf '%.12s %s' "$(key)" "$1" | sha256sum | cut -c 1-8)
    echo $((0x$digest / 2))
}

subjects_of_files() {
    sort -u | sh "$top/tests/subjects.sh" of | cut -f 1 | tr '\n' ' '
}

committed_files() { # GIT-LOG-OPTION
    git -C "$top" log --first-parent -m --no-renames --name-only --format= "$1"
}

latest_files() {
    git -C "$top" diff --no-renames --name-only HEAD
    git -C "$top" ls-files --others --exclude-standard
    committed_files --max-count=1
}

order() { # NAME
    latest=
    recent=
    if has_git; then
        latest=$(latest_files | subjects_of_files)
        recent=$(committed_files "--max-age=$(($(git -C "$top" log -1 --format=%ct) - 86400))" | subjects_of_files)
    fi
    sh "$top/tests/subjects.sh" of | awk -F '\t' -v latest="$latest" -v recent="$recent" -v random="$(number "$1")" '
        function is_among(changed,    subjects, i) {
            for (i = split($1, subjects, " "); i > 0; i--)
                if (index(" " changed, " " subjects[i] " ")) return 1
            return 0
        }
        {
            random = random * 48271 % 2147483647 # MINSTD, because rand() differs between implementations of awk
            printf "%d %d\t%s\n", !is_among(latest) + !is_among(latest recent), random, $2
        }' | sort -k 1,1n -k 2,2n | cut -f 2
}

pick() { # COUNT NAME
    order "$2" | awk -v count="$1" -v all="${SAMPLE_ALL:-}" 'all != "" || NR <= count'
}

case ${1:-}:$# in
key:1 | number:2 | order:2 | pick:3) "$@" ;;
*)
    echo "usage: sample.sh key | number NAME | order NAME | pick COUNT NAME" >&2
    exit 2
    ;;
esac
