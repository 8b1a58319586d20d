#!/bin/sh
# dialect.sh ROOT: what can be written in two ways is written in one. CONTRIBUTING.md names them; braces are seen to by
# .clang-tidy.
set -eu
. "$(dirname "$0")/common.sh"
here=$(cd "$(dirname "$0")" && pwd)
cd "$1"

sources | xargs awk -f "$here/strip.awk" | awk '
    {
        file = $0; sub(/:.*/, "", file)
        place = $0; match(place, /^[^:]*:[0-9]*/); place = substr(place, 1, RLENGTH)
        code = substr($0, RLENGTH + 2)
        if (code ~ /(^|[^A-Za-z_0-9])sizeof [^(]/) print place ": sizeof takes parentheses"
        if (code ~ /[A-Za-z_0-9\]] [!=]= NULL (&&|\|\|)/ || code ~ /(if|while) \([A-Za-z_0-9.>\[\]-]* [!=]= NULL\)/)
            print place ": in a condition a pointer stands by itself"
        if (code ~ /\(char \*\).*- ?offsetof\(/ && file !~ /container\.h$/) print place ": CONTAINER() of container.h does this"
        if (code ~ /\/ sizeof\([^()]*\[0\]\)/ && file !~ /^tests\/e2e\/powercut\//) print place ": COUNT_OF() of count_of.h does this"
        if (code ~ /define (NS|US|MS)_PER_(US|MS|S|SECOND) / && file !~ /time_units\.h$/) print place ": time_units.h defines this"
    }' | fail_if_any || status=1

# Within a program a tag names one type. A program has one form of each file of node/system.
# What a port declares is there twice: in the real world, and in the simulated one.
sources | grep -vE '^(tests|node/system/(linux|macos))/' | xargs awk '
    /^struct [a-z_]*;/ && FILENAME ~ /^node\/port\// { port[substr($2, 1, length($2) - 1)] = 1 }
    /^(struct|enum|union) [a-z_0-9]* \{/ { where[$2] = where[$2] " " FILENAME; count[$2]++ }
    END { for (tag in count) if (count[tag] > 1 && !(tag in port)) print tag " is defined in" where[tag] }' |
    fail_if_any || status=1
exit "${status:-0}"
