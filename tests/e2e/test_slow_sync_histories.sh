#!/bin/sh
# Seeded histories of syncs give the same trees, statuses and JSON as with the previous release. Its bases open, and its
# clients share a folder with new ones. FIRST and SEEDS choose other and more histories, as in SEEDS=200.
# KINDS selects some of those below.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
need_previous
cd "$work" || exit 1

found 1 --arcs 4 --replicas 1
export SHOAL_DATA="$work/1"
for kind in ${KINDS:-one-way two-way}; do
    python3 "$e2e/sync_histories.py" "$kind" "$old" "$SHOAL" "${FIRST:-1}" "${SEEDS:-6}" || fail "$kind: the programs differ"
    ok "$kind: the programs agree"
done
