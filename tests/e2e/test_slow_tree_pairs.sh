#!/bin/sh
# Random trees arrive equal through every pair of source and target. SEEDS and ENTRIES choose other and larger ones.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
export HOME="$work/home" XDG_CONFIG_HOME="$work/config" SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys" TOOLS
cd "$work" || exit 1

found 1 --arcs 4 --replicas 1
found 2 --arcs 4 --replicas 1
shoal 2 invite --client --name far --allow admin | "$SHOAL" login --as far >/dev/null || fail "cannot log in"
export SHOAL_DATA="$work/1"
expect 0 "a master key" "$SHOAL" sse-key add sse.keys first

for seed in ${SEEDS:-1}; do
    python3 -X utf8 "$e2e/tree_pairs.py" "$seed" "${ENTRIES:-12}" || fail "seed $seed"
    ok "seed $seed"
done
