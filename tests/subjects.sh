#!/bin/sh
# Reads subjects.txt.
#   subjects.sh list  print the subjects
#   subjects.sh of    for each line of standard input, which begins with the name of a test or with a path from the top
#                     of the tree, print its subjects, a tab and the line
set -eu
cd "$(dirname "$0")"

list() {
    awk '/^[a-z]/ && !seen[$1]++ { print $1 }' subjects.txt
}

of() {
    awk -v units="$(echo unit/*/test_*)" '
        function of_test(name,    i, found) {
            if (name in folder_of) return " " folder_of[name]
            while (sub(/^(test|e2e|slow|previous|fuzz|model)_/, "", name)) continue
            for (i = 1; i <= pattern_count; i++)
                if (name ~ pattern[i]) found = found " " subject_of_pattern[i]
            return found
        }
        function of_source(path,    size) {
            for (size = length(path); size > 0; size--)
                if (substr(path, 1, size) in subjects_of_prefix) return subjects_of_prefix[substr(path, 1, size)]
        }
        function test_name(path) {
            gsub(/^.*\/|\.(c|sh)$/, "", path)
            return path
        }
        function of(word) {
            if (word ~ /^tests\/e2e\/test_/) return of_test("e2e_" test_name(word))
            if (word ~ /^tests\/(unit\/.*\/test_|sim\/test_|fuzz\/fuzz_)/) return of_test(test_name(word))
            return of_source(word) (word ~ /\// ? "" : of_test(word))
        }
        BEGIN {
            for (i = split(units, paths); i > 0; i--) {
                split(paths[i], parts, "/")
                folder_of[test_name(paths[i])] = parts[2]
            }
        }
        FILENAME != "subjects.txt" { print substr(of($1), 2) "\t" $0; next }
        $2 == "sources" { for (i = 3; i <= NF; i++) subjects_of_prefix[$i] = subjects_of_prefix[$i] " " $1 }
        $2 == "tests" {
            gsub(/\*/, ".*")
            for (i = 3; i <= NF; i++) {
                pattern[++pattern_count] = "^" $i "$"
                subject_of_pattern[pattern_count] = $1
            }
        }' subjects.txt -
}

case ${1:-}:$# in
list:1 | of:1) "$1" ;;
*)
    echo "usage: subjects.sh list | of" >&2
    exit 2
    ;;
esac
