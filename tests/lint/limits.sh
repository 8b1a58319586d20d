#!/bin/sh
# limits.sh ROOT: the numbers under "Sizes" in the manual's limits.md and in each LIMITS.md equal the constants that limits.txt names for each row.
# shellcheck shell=dash source=tests/lint/common.sh
set -euf
. "$(dirname "$0")/common.sh"
cd "$1"
macros=$(sources | grep -vE '^(tests|simnet)/' | xargs grep -HE '^#define [A-Z0-9_]+ ')

# Prints SUBJECT|NUMBERS for each row that has numbers, with sizes in bytes and durations in milliseconds.
rows() {
    awk -F ' *[|] *' '
        BEGIN {
            count = split("KiB 1024 MiB 1048576 GiB 1073741824 s 1000 seconds 1000 minutes 60000 hours 3600000 days 86400000", u, " ")
            for (i = 1; i < count; i += 2) scale[u[i]] = u[i + 1]
        }
        FNR == 1 || /^## / { inside = $0 == "## Sizes" }
        inside && /^[|]/ {
            text = $3 " " $4
            gsub(/,/, "", text)
            count = split(text, word, /[ ;]+/)
            numbers = ""
            for (i = 1; i <= count; i++)
                if (word[i] ~ /^[0-9]+$/) numbers = numbers sprintf(" %.0f", word[i] * (word[i + 1] in scale ? scale[word[i + 1]] : 1))
            if (numbers != "") print $2 "|" numbers
        }' cli/manual/limits.md cli/gateways/s3/LIMITS.md node/service/LIMITS.md
}

value_of() { # [FILE:]EXPRESSION
    local expression=${1#*:} file='[^:]*' name body
    [ "$expression" = "$1" ] || file=${1%%:*}
    while name=$(echo "$expression" | grep -oE -m 1 '\b[A-Z][A-Z0-9_]+' | head -n 1) && [ -n "$name" ]; do
        body=$(echo "$macros" | sed -En "s,.*/$file:#define $name +,,p" | sed -E 's,/\*.*,,; s/\((size_t|uint[0-9]+_t)\)//g' | sort -u)
        if [ "$(echo "$body" | grep -c .)" -ne 1 ]; then
            echo "unknown, because $name does not have exactly one definition"
            return
        fi
        expression=$(echo "$expression" | sed -E "s,\b$name\b,($body),g")
    done
    # shellcheck disable=SC2004 # the variable holds an expression, not a number
    echo $(($expression))
}

compare() { # SUBJECT NUMBER...
    local subject=$1 terms term value
    shift
    terms=$(awk -F '|' -v subject="$subject" '$1 == subject { print $2 }' tests/lint/limits.txt)
    if [ "$(echo "$terms" | wc -w)" -ne $# ]; then
        echo "limits.md: $subject: tests/lint/limits.txt needs a term for each of the $# numbers"
        return
    fi
    for term in $terms; do
        value=$1
        [ "$term" = - ] || value=$(value_of "$term")
        [ "$value" = "$1" ] || echo "limits.md: $subject: the page has $1, but $term is $value"
        shift
    done
}

{
    rows | while IFS='|' read -r subject numbers; do
        # shellcheck disable=SC2086 # one argument for each number
        compare "$subject" $numbers
    done
    grep -v '^#' tests/lint/limits.txt | cut -d '|' -f 1 | grep -vxF "$(rows | cut -d '|' -f 1)" | sed 's/^/limits.md lacks the row: /'
} 2>&1 | fail_if_any
