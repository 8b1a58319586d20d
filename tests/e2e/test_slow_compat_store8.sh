#!/bin/sh
# The fixture of store format 8 opens, and the audit accepts the summaries in its index.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"
. "$(dirname "$0")/../compat/store8/lib.sh"

unpack "$compat/store8/nodes.tar.xz"
grep -q 'shoal store 8' "$work/1/chunks/data.mdb" || fail "the fixture has another format"
start_unpacked
for name in $NAMES; do
    content_of "$name" >"$work/file"
    for node in $nodes; do
        must_be_same "$node" "$name" "$work/file"
    done
done
for node in $nodes; do
    [ "$(status_json "$node" '[.damage[].found] | add')" = 0 ] || fail "node $node reports corruption"
    shoal "$node" metrics | grep -qx 'shoal_chunks_repaired_total 0' || fail "node $node fetches chunks"
done
ok "every node serves all files, and fetches no chunk"
