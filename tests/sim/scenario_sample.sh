#!/bin/sh
# scenario_sample.sh SIMNET N: runs every N-th scenario with seed 1.
set -eu
"$1" --list | awk -v n="$2" 'NR % n == 1 { print $1 }' | xargs "$1" --seed 1
