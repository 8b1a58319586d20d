#!/bin/sh
# The datasets of a ZFS pool share its free space, unless quotas divide it.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
unpack_zfs() {
    for program in zfs-fuse zpool zfs; do
        unpack_program zfs-fuse /sbin/$program || skip 'zfs-fuse is not available'
    done
}

if [ -z "${SHOAL_TEST_ISOLATED:-}" ]; then # apt's servers are reachable only from outside the namespace.
    (. "$(dirname "$0")/lib.sh" && unpack_zfs) || exit
fi
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

unpack_zfs
# Its socket and its list of pools must not be those of the machine.
for dir in /run /var/lib/zfs; do
    mkdir -p $dir
    mount -t tmpfs none $dir || skip 'no file system can be mounted'
done
mkdir /run/lock
server=$(
    zfs-fuse --no-daemon --no-kstat-mount >"$work/zfs.out" 2>&1 &
    echo $!
)
at_end() {
    umount -R -l "$work/pool"
    kill -9 "$server"
}
until_true 30 zpool list >/dev/null 2>&1 || skip 'zfs-fuse does not start'
truncate -s 1G /run/image
zpool create -m "$work/pool" shoaltest /run/image || skip 'no pool can be created'

for node in 1 2 3; do
    zfs create -o quota=256M shoaltest/$node || fail "no dataset"
    # zfs-fuse lacks fallocate, and takes minutes to emulate it for the journal.
    mkdir "$work/$node" "$work/pool/$node/chunks"
    ln -s "$work/pool/$node/chunks" "$work/$node/chunks"
done
swarm 3 --arcs 4
await_status 1 "each quota counts" ".usable > 180 * $mib and .usable < 256 * $mib"

for node in 1 2 3; do
    stop_node $node
    zfs set quota=none shoaltest/$node || fail "the quota stays"
    start $node
done
await_status 1 "without quotas, the pool counts once" ".usable > 256 * $mib and .usable < 342 * $mib"
