#!/bin/sh
# Seeded histories of syncs give the same trees, statuses and JSON as with releases 0.8.0 and 0.7.0. The bases of 0.8.0
# open, and its clients share a folder with new ones. FIRST and SEEDS choose other and more histories, as in SEEDS=200.
# KINDS selects some of those below.
tools=${TOOLS:-$(dirname "$SHOAL")}
sh "$(dirname "$0")/build_release.sh" 41c013be "$tools/shoal-41c013be" || exit
sh "$(dirname "$0")/build_release.sh" 216dff9a "$tools/shoal-216dff9a" || exit
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1

found 1 --arcs 4 --replicas 1
export SHOAL_DATA="$work/1"
for kind in ${KINDS:-one-way two-way one-way-0.7.0}; do
    old=$tools/shoal-41c013be
    [ "$kind" != one-way-0.7.0 ] || old=$tools/shoal-216dff9a
    python3 "$e2e/sync_histories.py" "$kind" "$old" "$SHOAL" "${FIRST:-1}" "${SEEDS:-6}" || fail "$kind: the programs differ"
    ok "$kind: the programs agree"
done
