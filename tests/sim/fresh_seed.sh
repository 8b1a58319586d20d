#!/bin/sh
# fresh_seed.sh SIMNET N: runs the N-th seed that the sample key yields, for $SIM_MINUTES of simulated time.
set -eu
simnet=$1
seed=$(sh "$(dirname "$0")/../sample.sh" number "seed $2")
set -- --seed "$seed" --minutes "${SIM_MINUTES:-5}"
echo "to repeat this run: $simnet $*"
"$simnet" "$@" || {
    echo "fix the fault, and give it a scenario and a mutation"
    exit 1
}
