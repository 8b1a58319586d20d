#!/bin/sh
# Bits that change in a node's files where nobody reads: a scrub finds them, and they are mended from the other nodes.
. "$(dirname "$0")/lib.sh"

flip() { # FILE TEXT: the first bit of each place in the file where the text is
    local offset found=0
    for offset in $(grep -aobF "$2" "$1" | cut -d : -f 1); do
        printf '\141' | dd of="$1" bs=1 seek="$offset" conv=notrunc status=none
        found=$((found + 1))
    done
    [ "$found" -gt 0 ] || fail "$2 is not in $1"
}

scrubbed() { # FILTER: of node 2, as node 1 sees it
    [ "$(status_json 1 ".members[] | select(.node == $two) | .scrub | $1")" = true ]
}

is_there() { # FILE TEXT
    grep -qaF "$2" "$1"
}

mended() {
    [ "$(status_json 2 "$1 | .found > 0 and .found == .mended")" = true ]
}

swarm 3 --arcs 16
two=$(member_number 2)
random_file "$work/large" 3145728
printf 'Marker-in-a-chunk' | dd of="$work/large" bs=1 seek=1500000 conv=notrunc status=none
random_file "$work/small" 4600
printf 'Marker-in-a-row' | dd of="$work/small" bs=1 seek=2000 conv=notrunc status=none
put 1 "$work/large" scrub/large || fail "put of the large file"
put 1 "$work/small" scrub/small || fail "put of the small file"
await_healthy 1 3
wait_for 60 "node 2 has its copy" is_there "$work/2/chunks/data.mdb" Marker-in-a-chunk
stop_node 2
flip "$work/2/chunks/data.mdb" Marker-in-a-chunk
flip "$work/2/meta/data.mdb" Marker-in-a-row
start 2
await_healthy 1 3
scrubbed '.last == null' || fail "a scrub of node 2 is said to be over before it began"
expect 0 "a scrub is asked for" "$SHOAL" scrub -d "$work/2" --now --rate 100MiB
wait_for 60 "the scrub of node 2 is over" scrubbed '(.running | not) and .last != null'
scrubbed '.rows > 0 and .chunks > 0 and .damaged == 2' || {
    "$SHOAL" status -d "$work/1"
    fail "the scrub did not find two damages"
}
ok "a scrub finds a bit in a chunk and one in a row that nobody read"
wait_for 60 "the chunk is mended" mended .damage.chunks
wait_for 60 "the state is mended" mended .damage.state
is_there "$work/2/chunks/data.mdb" Marker-in-a-chunk || fail "the chunk is still damaged on the disk"
expect 0 "another scrub is asked for" "$SHOAL" scrub -d "$work/2" --now
wait_for 60 "it finds nothing" scrubbed '(.running | not) and .damaged == 0'
for node in 1 2 3; do
    must_be_same $node scrub/large "$work/large"
    must_be_same $node scrub/small "$work/small"
done
ok "what was damaged has been written anew, and every node gives what was stored"
last=$(status_json 1 ".members[] | select(.node == $two) | .scrub.last")
kill_nodes 2
start 2
await_healthy 1 3
[ "$(status_json 2 '[.damage[].found] | add')" = 0 ] || fail "a node that was scrubbed takes its own notes for damaged"
wait_for 10 "the others hear when the node was scrubbed, before its start" scrubbed ".last == \"$last\""
ok "a node that is killed remembers the scrub"

# A chunk is deleted with LMDB's own tools. The keys of its rows are its digest and the number of the piece.
chunks_of_two() {
    mdb_dump -s chunks "$work/2/chunks" | grep -xE ' [0-9a-f]{66}' | cut -c 2-65 | uniq
}
repaired_one() {
    "$SHOAL" metrics -d "$work/2" | grep -qx 'shoal_chunks_repaired_total 1'
}
stop_node 2
digest=$(chunks_of_two | head -n 1)
mkdir "$work/edited"
mdb_dump -a "$work/2/chunks" | sed "/^ $digest..\$/,+1d" | mdb_load "$work/edited" 2>"$work/stderr"
cp "$work/edited/data.mdb" "$work/2/chunks/data.mdb"
[ "$(chunks_of_two | wc -l)" -eq 2 ] || fail "no chunk was deleted: $(cat "$work/stderr")"
start 2
wait_for 60 "the missing chunk is fetched, and counted" repaired_one
stop_node 2
chunks_of_two | grep -qx "$digest" || fail "the chunk is still missing on the disk"
ok "a chunk that was deleted by hand comes back, and is counted"
