#!/bin/sh
# steps.sh SIMNET FIRST LAST: plays the scenario "steps" with these seeds, and prints how often the coordinator of each
# operation died at each step: alone / with a partition / while groups moved. JOBS: so many at once (default 1).
set -u
seq "$2" "$3" | xargs -P "${JOBS:-1}" -I SEED sh -c \
    '"$0" steps --seed SEED --schedule 2>&1 | grep -E " step: |result="' "$1" |
    awk -v seeds=$(($3 - $2 + 1)) '
        / step: / { deaths[$3, $4, $5]++; seen[$3, $4] = 1; next }
        /result=pass/ { passed++; next }
        { print }
        END {
            rows = split("put overwrite compose cp mv rm", operation)
            columns = split("filling draining closing naming committed decided answered releasing", step)
            for (i = 0; i <= rows; i++) {
                printf "%-10s", operation[i]
                for (j = 1; j <= columns; j++) {
                    at = operation[i] SUBSEP step[j]
                    cell = sprintf("%d/%d/%d", deaths[at, "alone"], deaths[at, "partition"], deaths[at, "moves"])
                    printf " %9s", i == 0 ? step[j] : at in seen ? cell : "-"
                }
                print ""
            }
            printf "%d of %d seeds pass\n", passed, seeds
            exit passed != seeds
        }'
