#!/bin/sh
# Chunks on a mount of their own, and the return of free space on btrfs and on an imitation of ZFS.
# shellcheck shell=dash disable=SC2015 # the last command of such a list ends the test
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

at_end() {
    umount "$work/1/chunks" "$work/btrfs" 2>/dev/null
}

"$SHOAL" init -d "$work/1" --arcs 4 >/dev/null || fail "init fails"
mv "$work/1/chunks" "$work/chunks"
mkdir "$work/1/chunks"
mount -t tmpfs -o size=64m tmpfs "$work/1/chunks" || skip 'no file system can be mounted'
cp -a "$work/chunks/." "$work/1/chunks"
start 1
shoal 1 metrics | grep -qx "shoal_disk_capacity_bytes $((64 << 20))" || fail "the capacity is not that of chunks/"
random_file "$work/kept" 5000000
random_file "$work/large" 70000000
put 1 "$work/kept" kept || fail "cannot store"
cat /dev/zero >"$work/1/chunks/other" 2>/dev/null
tail -c 20000000 "$work/large" >"$work/more"
refused 1 'disk full' "a put after another program has taken the last byte" put 1 "$work/more" more
must_be_same 1 kept "$work/kept"
rm "$work/1/chunks/other"
wait_for 30 "a put succeeds again" put 1 "$work/more" more 2>/dev/null
# This comes last, because the store reuses the pages of a refused file, even on a full disk.
refused 1 'disk full' "a file that is larger than the mount of chunks/" put 1 "$work/large" large
stop_node 1
[ "$status" -eq 0 ] || fail "the node has failed"

# 1,000 files of 200 KiB, of which every fifth is kept.
mkdir "$work/in" "$work/out"
head -c 200000K /dev/urandom | split -b 200K -d -a 3 - "$work/in/"
fill_and_thin() { # N
    "$SHOAL" put -d "$work/$1" -r "$work/in" b/ >/dev/null || fail "cannot store"
    seq -f b/%03g 0 999 | grep -v '[05]$' | xargs -P 16 -n 50 "$SHOAL" rm -d "$work/$1" --now >/dev/null || fail "cannot remove"
}

holds_less() { # N MIB
    [ "$(du -sm "$work/$1/chunks" | cut -f 1)" -lt "$2" ]
}
if [ -z "${SANITIZE:-}" ]; then
    "$SHOAL" init -d "$work/2" --arcs 4 >/dev/null || fail "init fails"
    export LD_PRELOAD="$TOOLS/libother_storage.so" FS_MAGIC=2fc12fc1 SEEK_LOG="$work/seeks"
    start 2
    unset LD_PRELOAD
    fill_and_thin 2
    wait_for 60 "holes are punched" holds_less 2 130
    [ ! -e "$work/seeks" ] || fail "SEEK_DATA is used on ZFS"
    stop_node 2
    ok "on ZFS, holes are punched without SEEK_DATA"
fi

mkdir "$work/btrfs"
truncate -s 1G "$work/btrfs.img"
mkfs.btrfs -q "$work/btrfs.img" >/dev/null 2>&1 && mount -o loop "$work/btrfs.img" "$work/btrfs" 2>/dev/null ||
    skip 'btrfs cannot be mounted; the other checks have passed'
uses_less() { # MIB
    sync -f "$work/btrfs"
    used=$(df -m --output=used "$work/btrfs" | tail -n 1)
    [ "$used" -lt "$1" ]
}
mkdir "$work/btrfs/node"
ln -s btrfs/node "$work/3"
found 3 --arcs 4
fill_and_thin 3
# The files take 40 MiB, and the spare pages that stay 12. Split extents may hold half as much again, and more where they
# cross the border of a region. The journal and btrfs itself take about 20 MiB.
wait_for 60 "holes are punched on btrfs" holds_less 3 64
wait_for 60 "btrfs frees the space" uses_less 150
kill_nodes 3
start 3
"$SHOAL" get -d "$work/3" -r b/ "$work/out" >/dev/null || fail "cannot read"
find "$work/in" -type f ! -name '*[05]' -delete
diff -r "$work/in" "$work/out" || fail "the remaining files have changed"
ok "btrfs uses $used MiB after four in five of 200 MiB were removed"

# The node may exit, but it must not report a failure of the disk.
cat /dev/zero >"$work/btrfs/other" 2>/dev/null
sync -f "$work/btrfs"
cat /dev/zero >>"$work/btrfs/other" 2>/dev/null
shoal 3 ls b/ >/dev/null 2>&1
! grep 'the disk failed' "$work/3.log" || fail "a full btrfs counts as failed"
kill_nodes 3
rm "$work/btrfs/other"
sync -f "$work/btrfs"
start 3
expect 0 "the files are intact after btrfs was full" shoal 3 check --download "$work/in" b/
