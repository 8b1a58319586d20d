#!/bin/sh
# Nodes on btrfs, overlayfs, mergerfs and exFAT: shared space, the lock, and missing features. CASES selects some.
# shellcheck shell=dash
# shellcheck source=tests/e2e/isolated.sh
. "$(dirname "$0")/isolated.sh"
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/mounts_lib.sh
. "$(dirname "$0")/mounts_lib.sh"
cd "$work" || exit 1

at_end() {
    unmount_all
}

place() { # N DIRECTORY
    mkdir "$2/node$1"
    ln -s "$2/node$1" "$1"
}

# With three copies, this share of a disk of 1 GiB is free for files.
promises_a_third() { # N
    [ "$(status_json "$1" '.usable > 200e6 and .usable < 358e6')" = true ]
}

share_one_disk() { # NAME DIRECTORY DIRECTORY DIRECTORY
    place "${1}1" "$2"
    place "${1}2" "$3"
    place "${1}3" "$4"
    found "${1}1" --arcs 4
    join "${1}2" "${1}1"
    join "${1}3" "${1}1"
    await_healthy "${1}1" 3
    wait_for 20 "$1: the space counts once" promises_a_third "${1}1"
    ok "$1: $(shoal "${1}1" status | grep '^free')"
    kill_nodes "${1}1" "${1}2" "${1}3"
    rm -r "$2/node${1}1" "$3/node${1}2" "$4/node${1}3"
    sync -f pool
}

shared_space() {
    share_one_disk subvolumes pool/a pool/b pool/c
    share_one_disk layers pool/a overlay union
    for name in x y z; do
        mount_overlay "$name" "$work/pool/hidden/$name" || fail 'no overlay'
    done
    mount -t tmpfs none pool/hidden
    share_one_disk containers x y z
}

chunks_in_a_subvolume() {
    place split pool/a
    btrfs subvolume create split/chunks >/dev/null
    found split --arcs 4
    [ "$(status_json split '.members[0].metadata_size')" = null ] || fail 'a subvolume counts as another disk'
    put split file file || fail 'cannot store'
    signal STOP "$(pid_of split)"
    mv split/chunks pool/a/trash
    rm -r pool/a/trash/*
    signal CONT "$(pid_of split)"
    wait_for 60 'the deleted files are saved' grep -q 'files are back' split.log
    stop_node split
    start split
    expect 0 'a directory takes the place of a deleted subvolume' same split file file
    stop_node split
}

locks() {
    for dir in pool overlay union; do
        node=on-$dir
        place "$node" "$dir"
        found "$node" --arcs 1
        rm "$node/shoal.sock"
        refused 5 'not serving yet' "$dir: a node without its socket" shoal "$node" ls
        expect 1 "$dir: flock(1) sees the node" flock -n "$node/lock" true
        signal STOP "$(pid_of "$node")"
        mv "$node/meta" "$node/aside"
        refused 5 'not serving yet' "$dir: a node without open stores" shoal "$node" ls
        mv "$node/aside" "$node/meta"
        mv "$node/lock" "$node/aside"
        refused 5 'not serving yet' "$dir: only the record locks that 0.6.0 holds" shoal "$node" ls
        kill_nodes "$node"
        mv "$node/aside" "$node/lock"
        refused 5 'no node is running' "$dir: a killed node" shoal "$node" ls
        refused 1 'already running' "$dir: flock(1) keeps a node out" \
            flock "$node/lock" "$SHOAL" node -d "$node" --listen 127.0.0.1:0
    done
    if [ -z "${SANITIZE:-}" ] && strace -o /dev/null true 2>/dev/null; then
        expect 5 'a traced test of the lock' strace -f -o calls "$SHOAL" ls -d on-pool
        grep -q GETLK calls || fail 'the lock is not tested'
        ! grep -E 'flock\(|SETLK' calls || fail 'the test takes a lock'
    fi
}

refuses_new_nodes() { # DIRECTORY FEATURES
    refused 1 "lacks $2" "init on $1" "$SHOAL" init -d "$1/new/node"
    refused 1 "lacks $2" "a join on $1" "$SHOAL" node -d "$1/node" --listen 127.0.0.1:0 --join "$ticket"
    expect 1 "serve on $1" "$SHOAL" serve -d "$1/node" --listen 127.0.0.1:0
    grep -q "lacks $2" stderr || fail "serve does not name the cause: $(cat stderr)"
    wait_for 10 "nothing stays on $1" is_empty "$1"
    cp -R stopped "$1/moved"
    refused 1 "lacks $2" "a node that was moved to $1" "$SHOAL" node -d "$1/moved" --listen 127.0.0.1:0
}

has_mmap() { # DIRECTORY
    python3 -c 'import mmap, sys, tempfile
with tempfile.NamedTemporaryFile(dir=sys.argv[1]) as file:
    file.truncate(1)
    mmap.mmap(file.fileno(), 1)' "$1" 2>/dev/null
}

without_mmap() {
    refuses_new_nodes direct 'shared memory maps.*cache.files=partial'
    refused 1 'lacks shared memory' 'a rescue into it' "$SHOAL" rescue -d direct/rescued --from stopped --yes
    mkdir apart direct/chunks
    ln -s ../direct/chunks apart/chunks
    refused 1 'apart/chunks: .*lacks shared memory' 'only the chunks on it' shoal apart init
    [ "$(ls -A apart)" = chunks ] || fail 'init has left files'
    mv stopped/log direct/log
    ln -s ../direct/log stopped/log
    refused 1 'stopped/log: .*lacks shared memory' 'only the journal on it' shoal stopped node --listen 127.0.0.1:0
    umount direct
    mount_mergerfs direct "$work/branch" partial
    expect 0 'the advised mount option' shoal apart init --arcs 1
    start stopped
    stop_node stopped
}

missing_features() {
    found 1 --arcs 1
    ticket=$(shoal 1 invite)
    shoal stopped init --arcs 1 >/dev/null
    refuses_new_nodes stick 'file permissions and Unix sockets'
    has_mmap direct || without_mmap # Recent versions of mergerfs always have it.

    mkdir 2 stick/chunks
    ln -s ../stick/chunks 2/chunks
    start 2 --join "$ticket"
    await_healthy 1 2
    put 2 file file || fail 'cannot store'
    expect 0 'the ticket is unused, and exFAT can hold the chunks' same 2 file file
}

mkdir branch
mount_btrfs pool a b c || skip 'btrfs cannot be mounted'
mount_overlay overlay "$work/pool/b/with space" || skip 'overlayfs cannot be mounted'
mount_mergerfs union "$work/pool/c" partial || skip 'mergerfs cannot be mounted'
mount_mergerfs direct "$work/branch" off || fail 'no second mergerfs'
mount_exfat stick || skip 'exfat-fuse cannot be mounted'
random_file file 300000
for case in ${CASES:-shared_space chunks_in_a_subvolume locks missing_features}; do
    "$case"
done
