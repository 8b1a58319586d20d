#!/bin/sh
# Erasure-coded files on three nodes take 1.5 times their size. They survive the loss of a disk and, after the repair, of
# another. Meanwhile `status` counts shards, and a drain or a reversal needs the space to decode them.
. "$(dirname "$0")/lib.sh"

MIB=1048576
CHUNKS=32

# A node's chunk store takes half the size of the file, plus headers and free pages.
check_disk_use() { # N...
    local node percent
    for node; do
        percent=$(($(du -sk "$work/$node/chunks" | cut -f1) * 100 / (CHUNKS * 1024)))
        [ $((percent >= 50 && percent <= 56)) = 1 ] || fail "node $node stores $percent % of the file's size"
        ok "node $node stores $percent % of the file's size"
    done
}

status_is() { # N FILTER
    [ "$(status_json "$1" "$2")" = true ]
}

lose_disk() { # N READER
    kill_nodes "$1"
    rm -r "${work:?}/$1"
    must_be_same "$2" cold/file "$work/file"
    wait_for 30 "the reason 'shards'" status_is "$2" '.verdict.reasons | any(.name == "shards")'
    ok "without the disk of node $1, the file is intact and no shard is spare"
}

swarm 3 --arcs 8
random_file "$work/file" $((CHUNKS * MIB))
shoal 1 bucket create cold class=coded >/dev/null 2>&1 || fail "a coded bucket cannot be created"
put 1 "$work/file" cold/file || fail "a coded file cannot be stored"
wait_for 120 "all chunks are coded" status_is 2 ".coded == {chunks: $CHUNKS, bytes: $((CHUNKS * MIB))}"
# A busy machine can make a put fall back to whole copies, whose pages the stores may keep.
if shoal 1 metrics | grep -qx "shoal_chunks_coded_written_total $CHUNKS"; then
    check_disk_use 1 2 3
fi
wait_for 60 "a node may stop" shoal 1 ok-to-stop 3 >/dev/null

shoal 1 set 2 capacity=34MiB >/dev/null || fail "a capacity cannot be set"
wait_for 30 "the capacity is known" status_is 1 ".members[1].capacity == $((34 * MIB)) and .members[1].used > $((16 * MIB))"
forecast_is_current() { # The nodes report their coded chunks once a second.
    shoal 1 drain --dry-run 3 2>&1 | grep -q 'must first be decoded'
}
wait_for 30 "the forecast includes the file" forecast_is_current
refused 1 'must first be decoded' "a drain to two nodes without the space to decode" shoal 1 drain 3
refused 1 'decoding needs about .* MiB on node 2' "a reversal without the space" shoal 1 bucket set cold class=replicated
shoal 1 set 2 capacity=all >/dev/null || fail "a capacity cannot be set"

lose_disk 3 1
forecast_is_complete() {
    shoal 1 drain --dry-run 2 >"$work/forecast" &&
        grep -q 'would first decode 32.* of coded data.*Node 3 is unreachable' "$work/forecast"
}
wait_for 30 "a dry run reports the decoding and the unreachable node" forecast_is_complete
join 4 1
wait_for 60 "the lost node is removed" shoal 1 remove 3 >/dev/null 2>&1
await_healthy 1 3
wait_for 60 "the repair" says 1 0 '^ok'
check_disk_use 4

lose_disk 1 4
must_be_same 2 cold/file "$work/file"

expect 0 "a copy into a replicated bucket" shoal 2 cp cold/file warm/file
stored=$(shoal 2 du --json --stored warm/ 2>/dev/null | jq '.[-1].stored_size')
[ "$stored" -ge $((2 * CHUNKS * MIB)) ] || fail "the copy was acknowledged with only $stored bytes on two nodes"
must_be_same 4 warm/file "$work/file"
ok "a copy into a replicated bucket has full copies on a majority when it is acknowledged"
