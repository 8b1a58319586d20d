#!/bin/sh
# shoal mount: the attributes in the kernel's cache are never stale, also while the mount is stopped.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
(: <>/dev/fuse && command -v fusermount3 && command -v setfacl) >/dev/null 2>&1 || skip 'it needs fuse3, acl and /dev/fuse'
[ -r /proc/self/io ] || skip 'the kernel does not count the reads of a process'

has_slept() { python3 -c 'import time; exit(time.clock_gettime(time.CLOCK_BOOTTIME) - time.monotonic() < 1)'; }
if has_slept || ls /sys/class/power_supply/BAT* >/dev/null 2>&1; then
    skip 'a mount lets the kernel cache nothing on a machine that may be suspended'
fi

at_end() {
    for name in a b c; do
        fusermount3 -uzq "$work/$name" 2>/dev/null
    done
}

# A subdirectory's inode has another number than the kernel's root.
mount_at() { # NAME PRELOAD [WRAPPER]
    mkdir "$work/$1"
    # shellcheck disable=SC2086 # a command line
    LD_PRELOAD=$2 ${3:-} "$SHOAL" mount -f -d "$work/1" home/top "$work/$1" 2>>"$work/$1.log" &
    echo $! >"$work/$1.pid"
    pids="$pids $!"
    wait_for 30 "mount $1" grep -q " $work/$1 " /proc/mounts
}

checks='names directories attributes top removed_acl acl_by_new_name stopped'
preload=
if [ -z "${SANITIZE:-}" ]; then # A library cannot be loaded in front of a sanitizer's.
    preload=$TOOLS/libstop_reply.so
    checks="$checks late_reply"
fi
export STOP_REPLY="$work/stop"

swarm 1 --arcs 4
shoal 1 bucket create home layout=fs || fail 'no bucket'
echo text | shoal 1 put - home/top/file || fail 'no directory'
mount_at a "$preload"
mount_at b ''

for check in $checks; do
    MOUNT_PID=$(pid_of a) python3 "$e2e/mount_cache_checks.py" "$check" "$work/a" "$work/b" || fail "$check"
    ok "$check"
done
names='a b'
if unshare --time true 2>/dev/null; then
    names='a b c'
    mount_at c '' 'unshare --time --boottime 3600'
    MOUNT_PID=$(pid_of c) python3 "$e2e/mount_cache_checks.py" uncached "$work/c" "$work/b" || fail uncached
    ok 'the kernel of a machine that has been suspended caches nothing'
fi
for name in $names; do
    fusermount3 -u "$work/$name" || fail "$name cannot be unmounted"
    wait "$(pid_of "$name")" || fail "mount $name ends with a failure"
done
