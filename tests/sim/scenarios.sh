#!/bin/sh
# scenarios.sh SIMNET PART PARTS: runs the scenarios number PART, PART + PARTS, ... with seed 1.
set -eu
list=$("$1" --list)
echo "$list" | awk -v part="$2" -v parts="$3" 'NR % parts == part % parts { print $1 }' | xargs "$1" --seed 1
