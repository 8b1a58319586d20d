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
    SHOAL=$SHOAL FIRST_NODE="$work/1" THIRD_MOUNT="$work/c" \
        python3 "$e2e/mount_checks.py" "$1" "$work/a" "$work/b" "${ROUNDS:-30}" || fail "$1"
    ok "$1"
}

swarm 3 --arcs 4 --capacity "$((150 + ${ROUNDS:-30} * 2))MiB"
shoal 1 bucket create home layout=fs || fail 'no bucket'
mount_at a 1 home
mount_at b 2 home
mount_at c 3 home

check concurrent_appends
check append_handles
check synced_appends
check follower
check open_pages
check mappings_in_turn
check closed_mapping
check dirty_mapping
check shared_memory
grep -q 'another machine has opened' "$work/b.log" || fail 'a refused database is not logged'

unmount a
unmount b
unmount c

mode_of() { stat -c %a "$1"; }
shoal 1 bucket create private layout=fs || fail 'no private bucket'
shoal 1 snapshot create private empty || fail 'no snapshot'
shoal 1 bucket create flat || fail 'no ordinary bucket'
chmod 700 "$work/a"
chmod 750 "$work/b"
for bucket in flat private; do
    head -c 2000000 /dev/urandom | shoal 1 put - "$bucket/file" || fail 'no file'
    mount_at a 1 "$bucket"
    [ "$(mode_of "$work/a")" = 700 ] || fail "the root of $bucket does not show the mode of its mount point"
    unmount a
done
shoal 1 backup "$work/backup" >/dev/null || fail 'no backup'
shoal 1 restore --overwrite "$work/backup" private/ >/dev/null || fail 'no restore'
mount_at a 1 private
mount_at b 2 private
mkdir "$work/a/directory"
[ "$(mode_of "$work/a") $(mode_of "$work/b")" = '700 750' ] || fail 'a restore or a new name sets the root'
chmod 1777 "$work/a"
[ "$(mode_of "$work/b")" = 1777 ] || fail 'the root does not keep its mode'
shoal 1 snapshot rollback private empty || fail 'no rollback'
mkdir "$work/a/again"
[ "$(mode_of "$work/a") $(mode_of "$work/b")" = '700 750' ] || fail 'a rollback to an empty bucket opens the root'
unmount a
unmount b
ok 'a root shows the mode of its mount point until it is set'

# As in most programs, nothing checks the result of close here.
print_into() { # FILE BYTES
    python3 -c 'import os, sys
rest = os.urandom(int(sys.argv[1]))
while rest:
    rest = rest[os.write(1, rest) :]' "$2" >"$1"
}

shoal 1 bucket create small layout=fs size=1MB || fail 'no second bucket'
mount_at a 1 small
print_into "$work/a/fits" 600000 || fail 'a file that fits into the quota is refused'
print_into "$work/a/large" 600000 2>"$work/error" && fail 'a program does not learn that the quota is full'
grep -q 'quota exceeded' "$work/error" || fail 'no EDQUOT'
unmount a
ok 'a write reports a full quota'

mount_at a 1 home
files=0
while print_into "$work/a/fill$files" 12000000 2>"$work/error"; do
    [ "$(wc -c <"$work/a/fill$files")" = 12000000 ] || fail 'a program does not learn that the swarm is full'
    files=$((files + 1))
done
grep -q 'No space left' "$work/error" || fail 'no ENOSPC'
ok "a write reports a full swarm, after $files files"
unmount a
