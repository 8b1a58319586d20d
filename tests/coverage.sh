#!/bin/sh
# coverage.sh BUILD: prints the lines and branches of each folder of node/ that the programs of a coverage build have
# reached so far. BUILD/report/index.html shows them in the source. A CHECK never fails, so its branches do not count.
set -eu
report=$(cd "$1" && pwd)/report
cd "$(dirname "$0")/.."
mkdir -p "$report"
gcovr --root . --filter node/ --exclude-branches-by-pattern '.*\bCHECK\(.*' \
    --csv "$report/files.csv" --html-details "$report/index.html" "${report%/*}"

printf '%-16s %15s %15s\n' folder lines branches
# The columns are the file, and then the total, the number reached and the share, for lines and for branches.
awk -F, '
    function share(part, all) { return all > 0 ? 100 * part / all : 100 }
    NR > 1 {
        split($1, path, "/")
        folder = path[1] "/" path[2]
        lines[folder] += $2; run[folder] += $3; branches[folder] += $5; taken[folder] += $6
    }
    END {
        for (folder in lines) {
            printf "%-16s %5.1f%% of %5d %5.1f%% of %5d\n", folder, share(run[folder], lines[folder]), lines[folder],
                share(taken[folder], branches[folder]), branches[folder]
        }
    }' "$report/files.csv" | sort
