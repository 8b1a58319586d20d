#!/bin/sh
# A node without a copy fetches only the bytes of a short range. Longer ranges move whole chunks, for their digests.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
MIB=1048576 CHUNKS=4 NODES='1 2 3 4 5'
READS=$((5 * CHUNKS))
REMOTE_READS=$((2 * CHUNKS)) # Two of the five nodes lack each chunk.

bulk_bytes() {
    for node in $NODES; do
        shoal "$node" metrics | sed -n 's/^shoal_peer_sent_bytes_total{lane="bulk"} //p'
    done | awk '{ sum += $1 } END { printf "%d\n", sum }'
}

# read_ranges NAME SIZE: reads a range of each chunk through each node. $sent is the traffic between the nodes.
read_ranges() {
    before=$(bulk_bytes)
    for chunk in $(seq 0 $((CHUNKS - 1))); do
        first=$((chunk * MIB + chunk * 65000))
        tail -c +$((first + 1)) "$work/file" | head -c "$2" >"$work/expected"
        for node in $NODES; do
            shoal "$node" get --range "$first-$((first + $2 - 1))" "$1" - | cmp -s - "$work/expected" ||
                fail "node $node returns wrong bytes of $1 at offset $first"
        done
    done
    sent=$(($(bulk_bytes) - before))
}

# The first rounds may also count the last copies of the put.
is_cheap() { # NAME
    read_ranges "$1" 4096
    [ "$sent" -le $((READS * 8192)) ]
}

swarm 5 --arcs 4
expect 0 "a file system" shoal 1 bucket create tree layout=fs
random_file "$work/file" $((CHUNKS * MIB))
for name in flat/file tree/file; do
    put 1 "$work/file" $name >/dev/null || fail "$name cannot be stored"
    wait_for 30 "a range of 4 KiB of $name moves at most 8 KiB" is_cheap $name
    [ "$sent" -ge $((REMOTE_READS * 4096)) ] || fail "only $sent bytes were counted for $name"
    ok "a range of 4 KiB of $name moves $((sent / READS)) bytes between the nodes on average"

    read_ranges $name $((MIB / 4 + 1))
    [ "$sent" -ge $((REMOTE_READS * MIB)) ] || fail "ranges of $name above a quarter of a chunk move only $sent bytes"
done
ok "a longer range moves its whole chunk"
