#!/bin/sh
# shoal mount: programs on several mounts use one file at the same time. ROUNDS (default 30) scales the checks.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'

at_end() {
    for name in a b c; do
        fusermount3 -uzq "$work/$name" 2>/dev/null
    done
}

mount_at() { # NAME NODE BUCKET
    mkdir -p "$work/$1"
    "$SHOAL" mount -f -d "$work/$2" "$3" "$work/$1" 2>>"$work/$1.log" &
    echo $! >"$work/$1.pid"
    pids="$pids $!"
    wait_for 30 "mount $1" grep -q " $work/$1 " /proc/mounts
}

unmount() { # NAME
    fusermount3 -u "$work/$1" || fail "$1 cannot be unmounted"
    wait "$(pid_of "$1")" || fail "mount $1 ends with a failure"
}

check() { # NAME
    THIRD_MOUNT="$work/c" python3 "$e2e/mount_checks.py" "$1" "$work/a" "$work/b" "${ROUNDS:-30}" || fail "$1"
    ok "$1"
}

swarm 3 --arcs 4
shoal 1 bucket create home layout=fs || fail 'no bucket'
mount_at a 1 home
mount_at b 2 home
mount_at c 3 home

check concurrent_appends
check append_handles
check open_pages
check shared_memory
grep -q 'another machine has opened' "$work/b.log" || fail 'a refused database is not logged'

unmount a
unmount b
unmount c
