# Shared by the backup tests of buckets with the layout fs, after lib.sh. They need root, FUSE and extended attributes.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work

([ "$(id -u)" -eq 0 ] && : <>/dev/fuse) 2>/dev/null || skip 'needs root and /dev/fuse'
command -v setfattr >/dev/null || skip 'needs attr'
m=$work/mount
mkdir "$m"

at_end() {
    umount -l "$m" 2>/dev/null
}

attach() { # N [OPTION...]: mounts the bucket home at $m
    local node=$1
    shift
    "$SHOAL" mount -f -d "$work/$node" -o dev,suid "$@" home "$m" 2>>"$work/mount.log" &
    mounter=$!
    pids="$pids $mounter"
    wait_for 60 'the mount' mountpoint -q "$m"
}

detach() {
    umount "$m" || fail "cannot unmount"
    wait "$mounter" || fail "the mount has failed"
}

write_at() { # FILE OFFSET
    dd of="$1" bs=64K oflag=seek_bytes seek="$2" conv=notrunc status=none
}

# Creates one of everything in the directory $m.
fill_tree() (
    set -e
    cd "$m"
    long=$(printf '%0255d' 1)
    mkdir -p docs/empty 'docs/ first' "deep/$long/$long/$long/$long/$long" special
    echo deep >"deep/$long/$long/$long/$long/$long/$long"
    yes numbers | head -c 2500000 >docs/numbers
    echo text >docs/text
    : >'docs/ first/empty'
    echo odd >"docs/$(printf 'odd\377\n\t"\\\356\274\201')"
    ln docs/text docs/link
    ln docs/text deep/link
    ln -s "$(printf '../no\376where')" docs/symlink
    echo start >docs/sparse
    echo middle | write_at docs/sparse 5242880
    truncate -s 9M docs/sparse
    truncate -s 1T special/hole
    mkfifo special/pipe
    ln special/pipe special/pipe2
    mknod special/device c 240 70000
    chown -h 12:34 docs docs/text docs/symlink
    chmod 2750 docs
    chmod 4711 docs/text
    chmod 755 .
    setfattr -n user.root -v 1 .
    setfattr -n user.bytes -v 0x00ff00 docs/text
    setfattr -n user.empty docs/text
    setfattr -n user.folder -v value docs/empty
    touch -h -d @-1.000000001 docs/symlink
    touch -a -d @1234567890.123456789 docs/numbers
)

# describe_tree DIRECTORY: prints all that a restore must reproduce.
describe_tree() (
    cd "$1" || exit 1
    export LC_ALL=C
    find . -printf '%p %M %n %U:%G %A@ %T@ %l' \( -type d -o -printf ' %s %b' \) -printf '\n' | sort
    find . -type c -exec stat -c '%n %t:%T' {} +
    find . -type f -size -20M -exec cksum {} + | sort
    find . -print0 | sort -z | xargs -0 getfattr -h -d -e hex
)
