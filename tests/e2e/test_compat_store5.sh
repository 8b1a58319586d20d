#!/bin/sh
# The fixture of store format 5 opens with its compressed chunks, shards and storage policies.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"
. "$(dirname "$0")/../compat/store5/lib.sh"

read_all() { # N
    local bucket
    for bucket in $BUCKETS; do
        content_of "$bucket" >"$work/file"
        must_be_same "$1" "$bucket/file" "$work/file"
    done
}

unpack "$compat/store5/nodes.tar.xz"
grep -q 'shoal store 5' "$work/1/chunks/data.mdb" || fail "the fixture has another format"
start_unpacked
describe_buckets 2 | diff -u "$compat/store5/buckets.txt" - || fail "the policies or the stored sizes differ"
for node in $nodes; do
    read_all "$node"
    [ "$(status_json "$node" '[.damage[].found] | add')" = 0 ] || fail "node $node reports corruption"
done
ok "every node serves the compressed and the coded files"

# Every pair of shards must decode, which pins the parity too.
stop_unpacked
for pair in '1 2' '1 3' '2 3'; do
    rm -rf "${work:?}/4" "$work/4.port"
    shoal 4 rescue --from "$work/${pair% *}" --from "$work/${pair#* }" --yes >/dev/null 2>&1 || fail "a rescue from $pair"
    start 4
    read_all 4
    stop_node 4
done
ok "any two directories hold all files"
