#!/bin/sh
# absences.sh SIMNET PREFIX COUNT: runs COUNT of the recorded histories whose names begin with PREFIX, as sample.sh selects them.
set -eu
top=$(dirname "$0")/../..
names=$(grep -o "^$2[^ ]*" "$top/simnet/absences/baseline.txt")
echo "$names" | sh "$top/tests/sample.sh" pick "$3" "absences $2" | xargs -n 1 "$1" --absences
