#!/bin/sh
# Reads subjects.txt.
#   subjects.sh list             print the subjects
#   subjects.sh select SUBJECTS  print those names of tests on standard input that have one of these subjects
set -eu
cd "$(dirname "$0")"

list() {
    awk '/^[a-z]/ && !seen[$1]++ { print $1 }' subjects.txt
}

# Prints a regular expression for each pattern and each unit test of a subject.
patterns_of() { # SUBJECT
    awk -v subject="$1" '$1 == subject { for (i = 2; i <= NF; i++) print $i }' subjects.txt |
        sed 's/\*/.*/g; s/.*/((test|e2e|slow|previous|fuzz|model)_)*&/'
    printf '%s\n' "unit/$1"/test_* | sed -e '/\*/d' -e 's/.*\/\(.*\)\..*/\1/'
}

case ${1:-}:$# in
list:1) list ;;
select:2) grep -xE "$(for subject in $2; do patterns_of "$subject"; done)" ;;
*)
    echo "usage: subjects.sh list | select SUBJECTS" >&2
    exit 2
    ;;
esac
