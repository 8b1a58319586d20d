#!/bin/sh
# A frozen file system under a whole node, or under its chunks only. The node goes out and stays out, the third copy
# returns, and the status names the disk. The test mounts its own file systems, which needs root.
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$e2e/mounts_lib.sh"
. "$e2e/stalled_lib.sh"

thaw() {
    for point in $mounted; do
        ! mountpoint -q "$point" || fsfreeze -u "$point" 2>/dev/null
    done
}

# A process that writes to a frozen file system cannot be killed.
thaw_and_exit() {
    result=$?
    thaw
    (exit "$result")
    at_exit
}
trap thaw_and_exit EXIT

at_end() {
    unmount_all
}

mount_ext4() { # DIRECTORY
    new_mount_point "$1"
    new_image mkfs.ext4 && mount -o loop "$image" "$1" && rmdir "$1/lost+found" && chmod 700 "$1"
}

read_on() {
    while sleep 1; do
        same 4 files/old "$work/old"
    done
}

{ mount_ext4 "$work/4" && mount_ext4 "$work/4/chunks"; } || skip 'cannot mount ext4 on a loop device'
swarm 4 --arcs 8 --out-after 5s --capacity 500MB
store_file old
await_healthy 1 4

read_on &
reader=$!
pids="$pids $reader"
fsfreeze -f "$work/4/chunks" || skip 'cannot freeze a file system'
store_file first
must_be_replaced 'has a disk that does not respond' 0
signal KILL "$reader"
ok "frozen chunks are rebuilt elsewhere, although reads continue"
thaw
stop_node 4
start 4 --out-after 5s
must_return
ok "the node returns after the advised restart"

{ fsfreeze -f "$work/4/chunks" && fsfreeze -f "$work/4"; } || fail "cannot freeze the disk"
store_file second
must_be_replaced 'has a disk that does not respond' 1
kill_nodes 3
for name in old first second; do
    must_be_same 2 "files/$name" "$work/$name"
done
ok "a frozen node is replaced, and the swarm survives another loss"
start 3 --out-after 5s
thaw
must_return
ok "the node returns by itself when its disk works"
