#!/bin/sh
# Another program takes the last byte of the file system under a node. The node serves reads from the space that it holds
# in advance, waits when a write does not fit, and names the full directory.
# shellcheck shell=dash
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

small=$work/small
mkdir "$small"
mount -t tmpfs -o size=64m tmpfs "$small" || skip 'no file system can be mounted'
at_end() {
    umount "$small"
}

fill() {
    cat /dev/zero >>"$small/other" 2>/dev/null
}

names_full() { # N DIRECTORIES MEMBER
    shoal "$1" status | grep -q "free some space under $2 on node $3"
}

reads_all() { # N
    must_be_same "$1" inline "$work/inline"
    must_be_same "$1" chunked "$work/chunked"
}

stores_all() { # N
    put "$1" "$work/inline" inline || fail "cannot store"
    put "$1" "$work/chunked" chunked || fail "cannot store"
}

accepts_writes_again() { # N
    rm "$small/other"
    wait_for 30 "a put after space was freed" put "$1" "$work/inline" again 2>/dev/null
    reads_all "$1"
}

random_file "$work/inline" 30000
random_file "$work/chunked" 300000

mkdir "$small/1"
ln -s small/1 "$work/1"
found 1 --arcs 4
stores_all 1
fill
wait_for 30 "status names the directories" names_full 1 'log/, meta/ and chunks/' 1
wait_for 30 "the log names them" grep -q 'disk full under log/, meta/ and chunks/.*other programs' "$work/1.log"
refused 1 "disk full.*'shoal status'" "a put on the full disk" put 1 "$work/inline" refused
reads_all 1
kill_nodes 1
fill
start 1
reads_all 1
accepts_writes_again 1
ok "the node serves reads on a full disk, also after a restart, and accepts writes when space is freed"

# On a full disk, the node returns the space that it holds in advance. The copy must not fit into that.
random_file "$work/large" 20000000
wait_for 30 "a large put" put 1 "$work/large" large 2>/dev/null
fill
rm -r "$small/1/chunks"
wait_for 30 "a copy that does not fit" grep -q 'not saved yet: cannot write chunks/data.mdb: No space' "$work/1.log"
rm "$small/other"
wait_for 30 "the end of the node" gone "$(pid_of 1)"
start 1
reads_all 1
must_be_same 1 large "$work/large"
stop_node 1
rm -r "$small/1"
ok "deleted files stay open until there is space to write them back"

waits_logged() { # N COUNT
    [ "$(grep -c "a write waits for free space under $1/:" "$work/$1.log")" -ge "$2" ]
}

# A sparse copy has none of the blocks that the store held in advance. The node has the name of the store.
for store in log meta; do
    found "$store" --arcs 4 --capacity 64MiB
    stores_all "$store"
    stop_node "$store"
    cp -a --sparse=always "$work/$store/$store" "$small/"
    rm -r "${work:?}/$store/$store"
    ln -s "$small/$store" "$work/$store/$store"
    fill
    # A node that stops while a write waits drops its queued operations without freeing them (uv_disk_close).
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 launch "$store"
    wait_for 30 "the log names $store/" waits_logged "$store" 1
    stop_node "$store"
    [ "$status" -eq 0 ] || fail "a node that waits for space ends with status $status on SIGTERM"
    fill
    launch "$store"
    wait_for 30 "the log names $store/ again" waits_logged "$store" 2
    accepts_writes_again "$store"
    stop_node "$store"
    rm -r "${small:?}/$store"
    ok "a write that does not fit into $store/ waits, and the node continues by itself"
done

has_holes() { # FILE
    [ "$(du -B1 "$1" | cut -f1)" -lt "$(wc -c <"$1")" ]
}

# Once the node has returned the free pages of its chunks, a deletion needs new blocks.
found chunks --arcs 4 --capacity 64MiB
stores_all chunks
random_file "$work/removed" 300000
put chunks "$work/removed" removed || fail "cannot store"
stop_node chunks
cp -a --sparse=never "$work/chunks/chunks" "$small/"
rm -r "$work/chunks/chunks"
ln -s "$small/chunks" "$work/chunks/chunks"
start chunks
fill
wait_for 30 "the free pages are returned" has_holes "$small/chunks/data.mdb"
stop_node chunks
fill
start chunks
shoal chunks rm --now removed || fail "cannot remove a file"
wait_for 30 "the log names chunks/" waits_logged chunks 1
refused 1 'disk full' "a copy that would queue behind the deletion" shoal chunks cp chunked other/copy
reads_all chunks
rm "$small/other"
wait_for 30 "a copy after space was freed" shoal chunks cp chunked other/copy 2>/dev/null
must_be_same chunks other/copy "$work/chunked"
stop_node chunks
rm -r "$small/chunks"
ok "while a deletion waits for space in chunks/, other writes of chunks are refused"

# The journal of a follower has space, but its state has none.
found 2 --arcs 4 --capacity 64MiB
join 3 2 --capacity 64MiB
mkdir "$work/in" "$work/out"
join 4 2 --capacity 64MiB
stop_node 4
cp -a "$work/4/meta" "$small/"
rm -r "$work/4/meta"
ln -s "$small/meta" "$work/4/meta"
start 4
await_healthy 2 3
fill
wait_for 30 "another node names the directory" names_full 2 meta/ 3
head -c 4500000 /dev/urandom | split -b 30000 - "$work/in/"
shoal 2 put -r "$work/in" b/ >/dev/null || fail "two of three nodes with space are not enough"
grep -q 'a write waits for free space' "$work/4.log" && fail "the follower has accepted entries that do not fit"
wait_for 30 "its status names the directory" names_full 4 meta/ 3
rm "$small/other"
await_healthy 2 3
shoal 4 get -r b/ "$work/out" >/dev/null || fail "cannot read through the follower"
diff -r "$work/in" "$work/out" || fail "the files have changed"
ok "a follower refuses entries that its state has no space for, and catches up later"
