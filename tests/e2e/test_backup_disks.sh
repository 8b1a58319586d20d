#!/bin/sh
# No command writes a backup or a new node to the directory beneath a disk that is not mounted.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2016 # inner shells expand their arguments
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
cd "$work" && mkdir mnt || exit 1
[ -f /etc/fstab ] || skip 'there is no /etc/fstab'
unshare --mount mount -t tmpfs disk mnt 2>/dev/null || skip 'mounts need root'

after() { # MOUNT-ARGUMENTS ARGUMENT...: runs the program after a mount that only it sees
    local mount="$1"
    shift
    unshare --mount sh -c "mount $mount"' && exec timeout 60 "$0" "$@"' "$SHOAL" "$@"
}

on_disk() { # ARGUMENT...: each call gets another disk
    after '-t tmpfs disk mnt' "$@"
}

writes_nothing() { # PHRASE WHAT COMMAND...
    refused 1 "$@"
    [ -z "$(ls -A mnt)" ] || fail "$2: it has created $(ls -A mnt)"
}

delete_advised_note() {
    rm "$(sed -n 's/.* delete \([^ ]*\).*/\1/p' stderr)" || fail "no note is named: $(cat stderr)"
}

found 1 --arcs 4
must put_text 1 docs/a text
must shoal 1 backup saved

# --- a disk that a backup has used ------------------------------------------------------------------------------------

for disk in first second; do
    expect 0 "a backup to the $disk disk" on_disk backup -d 1 mnt/swarm
    [ ! -s stderr ] || fail "it warns: $(cat stderr)"
done
for path in mnt/other mnt "$work/mnt//swarm/" mnt/swarm; do
    writes_nothing 'no disk is mounted at .*/mnt,' "a backup to $path without the disk" shoal 1 backup "$path"
done
delete_advised_note
expect 0 "the remedy moves the backup" shoal 1 backup mnt/swarm
expect 0 "a backup with a disk again" on_disk backup -d 1 mnt/swarm
mv mnt/swarm hidden
delete_advised_note
expect 0 "the hidden backup is usable elsewhere" shoal 1 restore --merge -n hidden
expect 0 "the next backup" on_disk backup -d 1 mnt/swarm
[ ! -s stderr ] || fail "it still warns: $(cat stderr)"

rm state-home/shoal/backups/*.disk
truncate -s 8 state-home/shoal/backups/*
writes_nothing 'no disk is mounted' "the note of release 0.9.0" shoal 1 backup mnt/swarm
delete_advised_note
expect 0 "its remedy" shoal 1 backup mnt/swarm
rm -r mnt/swarm state-home

(
    unset HOME XDG_STATE_HOME
    expect 0 "a service without a home" on_disk backup -d 1 mnt/swarm
    writes_nothing 'no disk is mounted' "it misses the disk too" shoal 1 backup mnt/swarm
    delete_advised_note
) || exit 1

# --- a container, whose volume is a directory of the host -------------------------------------------------------------

(
    unset container
    export SHOAL_PROBE_LISTEN=off
    expect 0 "a host with the variables of serve" shoal 1 backup saved
    export container=oci
    [ "$(stat -c %m mnt)" != / ] || writes_nothing 'on no volume' "a container without a volume" shoal 1 backup mnt/swarm
    refused 0 'no backup yet.*on the host' "its first backup" on_disk backup -d 1 mnt/swarm
    expect 0 "the next disk" on_disk backup -d 1 mnt/swarm
) || exit 1
mkdir host
in_container() { # DIRECTORY: on the host's file system
    SHOAL_PROBE_LISTEN=off unshare --mount sh -c 'mount -t tmpfs host host && mkdir -p "host/$1" &&
        mount --bind "host/$1" mnt && "$0" backup -d 1 mnt/swarm; status=$?; ls mnt; exit $status' "$SHOAL" "$1"
}
refused 1 'mount the disk on the host' "a volume whose disk the host lacks" in_container mnt/backup
[ ! -s stdout ] || fail "it has created $(cat stdout)"
delete_advised_note
expect 0 "the remedy moves the backup" in_container mnt/backup
expect 0 "where it stays" in_container mnt/backup

# --- a disk that /etc/fstab names -------------------------------------------------------------------------------------

echo "LABEL=backup $(pwd -P)/mnt/ ext4 nofail 0 2" >fstab
ticket=$(shoal 1 invite)
must "$SHOAL" init -d old --arcs 1
loopback='--listen 127.0.0.1:0'
for command in 'backup -d 1 mnt/swarm' 'restore --to mnt/a/b saved' 'init -d mnt/node' 'init -d mnt' \
    "node -d mnt/node $loopback --join $ticket" 'rescue -d mnt/node --from old --yes' 'rescue -d 1 --save-to mnt/node' \
    "serve -d mnt/node $loopback --s3-listen off --web-listen off --probe-listen off"; do
    # shellcheck disable=SC2086 # a command with its arguments
    expect 1 "${command%% -*} without the disk" after '--bind fstab /etc/fstab' $command
    grep -q 'not mounted; mount it, or delete its line' stderr || fail "it prints: $(cat stderr)"
    [ -z "$(ls -A mnt)" ] || fail "it has created $(ls -A mnt)"
done
expect 0 "a backup with the disk" after '--bind fstab /etc/fstab && mount -t tmpfs disk mnt' backup -d 1 mnt/swarm
expect 0 "a founding with the disk" after '--bind fstab /etc/fstab && mount -t tmpfs disk mnt' init -d mnt/node --arcs 1
: >fstab
expect 0 "a founding after the line is deleted" after '--bind fstab /etc/fstab' init -d mnt/node --arcs 1
