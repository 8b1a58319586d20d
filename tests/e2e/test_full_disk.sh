#!/bin/sh
# A file system that is full: what does not fit is refused and says so, the node goes on and keeps what it has, and what
# is removed makes room again, although the files of the data directory never shrink.
. "$(dirname "$0")/lib.sh"

mkdir "$work/small"
mount -t tmpfs -o size=160m tmpfs "$work/small" 2>/dev/null || {
    echo "skip: no file system can be mounted here"
    exit 77
}
at_end() {
    umount "$work/small" || echo "cannot unmount $work/small"
}
ln -s small/node "$work/1" # where node 1 has its data
mkdir "$work/small/node"
random_file "$work/file" 6000000
random_file "$work/large" 200000000
random_file "$work/inline" 20000

found 1 --arcs 16

refused 1 "no space|full" "one file that is larger than the disk" put 1 "$work/large" large
refused 3 "no such file" "and nothing of it is stored" "$SHOAL" stat -d "$work/1" large
expect 0 "a small file finds room all the same" put 1 "$work/inline" inline

# Each begins elsewhere, so that no two have a chunk in common: what is stored twice takes no space.
filling() { # I
    tail -c +$(($1 * 1000 + 1)) "$work/file" >"$work/filling"
}
# What was refused is taken back within seconds.
fits() {
    run put 1 "$work/filling" "$1"
    [ "$status" -eq 0 ]
}
filling 0
wait_for 30 "room for the first file" fits fill/0
stored=1
while [ "$stored" -lt 40 ]; do
    filling "$stored"
    fits "fill/$stored" || break
    stored=$((stored + 1))
done
[ "$stored" -ge 12 ] || fail "160 MiB held only $stored files of 6 MB"
[ "$stored" -lt 40 ] || fail "160 MiB took $stored files of 6 MB and never filled up"
[ "$status" -eq 1 ] || fail "a full disk: exit status $status: $(cat "$work/stderr")"
said_once "no space|full" "a full disk" "$work/stderr"
ok "full after $stored files: $(sed 's/^shoal: //' "$work/stderr")"
says_full() { # true or false
    [ "$(status_json 1 '.members[0].disk == "full"')" = "$1" ] && [ "$(status_json 1 '.arcs.healthy == 0')" = "$1" ]
}
# What is left takes no file of that size, but some of a single chunk.
pieces=0
while head -c 1048576 /dev/urandom >"$work/piece" && [ "$pieces" -lt 40 ]; do
    run put 1 "$work/piece" "piece/$pieces"
    [ "$status" -eq 0 ] || break
    pieces=$((pieces + 1))
done
wait_for 10 "status says that the disk is full, and no arc healthy" says_full true
"$SHOAL" status -d "$work/1" | grep -qE '  full  +[0-9.]+ MiB of' || fail "status does not show the full disk"
says 1 7 '^degraded: ' && grep -q '^degraded: node 1 has a full disk$' "$work/stdout" ||
    fail "the verdict does not name the full disk: $(cat "$work/stdout")"
wait_for 10 "the log tells of the full disk" grep -q 'disk full, .* at [0-9]* MiB used' "$work/1.log"
ok "status and the log say so"

gone "$(pid_of 1)" && fail "the node has ended because its disk is full"
must_be_same 1 inline "$work/inline"
i=0
while [ "$i" -lt "$stored" ]; do
    filling "$i"
    must_be_same 1 "fill/$i" "$work/filling"
    i=$((i + 1))
done
ok "and everything stored is still read"

# Small files, which lie in the logs and the state, go on for a while into what chunks leave free, and no further.
tail -c 30000 "$work/file" >"$work/small-file"
# Many at once, so that there is always something on its way to the disk.
"$SHOAL" bench write -d "$work/1" --size 32KiB --clients 32 --seconds 3 --json >"$work/bench" 2>/dev/null
jq -e '.errors > 0' "$work/bench" >/dev/null || fail "they never filled the disk: $(cat "$work/bench")"
gone "$(pid_of 1)" && fail "the node has ended because its disk is full"
"$SHOAL" ls -d "$work/1" -r bench/ >"$work/names"
for name in $(head -n 40 "$work/names"); do
    "$SHOAL" rm -d "$work/1" "$name" || fail "cannot remove from a full disk"
done
small_fits() { # NAME
    run put 1 "$work/small-file" "$1"
    [ "$status" -eq 0 ]
}
wait_for 30 "room for a small file after others were removed" small_fits small/0
i=1
while [ "$i" -lt 2000 ]; do
    small_fits "small/$i" || break
    i=$((i + 1))
done
[ "$i" -lt 2000 ] && [ "$status" -eq 1 ] || fail "after $i small files: exit status $status: $(cat "$work/stderr")"
said_once "no space|full" "a disk full of small files" "$work/stderr"
ok "full after $i small files more: $(sed 's/^shoal: //' "$work/stderr")"
must_be_same 1 "small/$((i - 1))" "$work/small-file"
kill_nodes 1
start 1
must_be_same 1 "small/$((i - 1))" "$work/small-file"
ok "a node can be started again on a full disk"

# The small files have taken what chunks must leave free, so that much has to go before there is room for another chunk.
for i in 0 1 2 3 4 5 6 7 8 9 10 11; do
    "$SHOAL" rm -d "$work/1" "fill/$i" || fail "cannot remove from a full disk"
done
filling 30
wait_for 30 "room again after some files were removed" fits again
must_be_same 1 again "$work/filling"
wait_for 10 "status says that there is room again" says_full false
ok "after removing some there is room again"
kill_nodes 1
start 1
must_be_same 1 again "$work/filling"
must_be_same 1 inline "$work/inline"
ok "and all of it outlives the node"

join 2 1
join 3 1
await_healthy 1 3
# Leave too little space for a chunk. Each attempt fills the disk again, because the node may still be returning the
# space of removed files.
fill_and_see_degraded() {
    free=$(df -k "$work/small" | awk 'END { print $4 }')
    [ "$free" -le 3072 ] || head -c "$((free - 3072))k" /dev/zero >>"$work/small/others"
    says 1 7 '^degraded: '
}
wait_for 10 "status says that the disk is full again" fill_and_see_degraded
i=0
while [ "$i" -lt 30 ]; do
    filling "$i"
    put 2 "$work/filling" "two/$i" || fail "file $i is refused, although two of three nodes have room"
    i=$((i + 1))
done
must_be_same 3 two/29 "$work/filling"
gone "$(pid_of 1)" && fail "the node with the full disk has ended"
ok "one full disk of three stops nobody"
rm -f "$work/small/others"
