#!/bin/sh
# The usable space that status reports is the space that files get. A node warns before its disk is full, a restore that
# cannot fit changes nothing, and an enlarged disk is used without a restart.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

mib=1048576
mkdir "$work/disk" && ln -s disk/1 "$work/1" && ln -s disk/2 "$work/2" || exit 1
mount -t tmpfs -o size=128m tmpfs "$work/disk" || skip 'no file system can be mounted'
mkdir "$work/disk/1" "$work/disk/2"
at_end() {
    umount "$work/disk"
}

shows() { # FILTER
    [ "$(status_json 1 "$1")" = true ]
}
is_low='any(.verdict.reasons[]; .name == "space" and .state == "ok")'

# A node of this size reserves 32 MiB.
usable_is_like_df() {
    shows "(.usable - $(df -B1 --output=avail "$work/disk" | tail -n 1) + 32 * $mib) | fabs < 2 * $mib"
}

found 1 --arcs 4 --replicas 2
head -c $((50 * mib)) /dev/zero >"$work/disk/other"
wait_for 20 "another program's files and the reserve are not usable" usable_is_like_df
shows "($is_low | not) and .members[0].usable == .usable" || fail "a warning with enough space"
shoal 1 status | grep -qE '^free +[0-9.]+ MiB for files, until node 1 is full$' || fail "status has no line for free space"

# --- restore ---

found 3 --arcs 4 --replicas 1
random_file "$work/file" $((16 * mib))
for name in a b c d; do
    put 3 "$work/file" "same/$name" >/dev/null || fail "cannot store"
done
shoal 3 backup "$work/backup" >/dev/null || fail "cannot back up"
head -c $((40 * mib)) /dev/urandom | put 3 - large >/dev/null || fail "cannot store"
shoal 3 backup "$work/backup" >/dev/null || fail "cannot back up"
stop_node 3
refused 1 'needs at least 56.0 MiB, but the swarm has space for' "a snapshot that cannot fit" shoal 1 restore "$work/backup"
for options in --merge same '--to-folder old same'; do
    # shellcheck disable=SC2086 # a list
    expect 0 "a dry run of a restore with $options" shoal 1 restore -n "$work/backup" $options
    grep -q 'warning: the swarm lacks .* and has space for' "$work/stderr" || fail "no warning: $(cat "$work/stderr")"
done
expect 0 "another snapshot fits through shared content" shoal 1 restore --snapshot 1 "$work/backup"
said_once 'warning: the snapshot has 64.0 MiB' "a snapshot that may not fit" "$work/stderr"
expect 0 "a restore of files that the swarm has" shoal 1 restore "$work/backup" same/
! grep 'has space for' "$work/stderr" || fail "they need no space"
found 4 --arcs 4 --replicas 1 --capacity 64MiB
expect 1 "a forced restore fills the swarm" shoal 4 restore --force "$work/backup"
expect 1 "and cannot be resumed" shoal 4 restore "$work/backup"
head -n 1 "$work/stderr" | grep -q 'warning: the swarm lacks' || fail "it does not warn first: $(cat "$work/stderr")"
stop_node 4

# --- the warning ---

random_file "$work/file" $(($(status_json 1 .usable) - 6 * mib))
expect 0 "a file of almost the usable size fits" put 1 "$work/file" almost
wait_for 20 "status notes the lack of space" shows "$is_low and .members[0].disk == \"works\""
wait_for 20 "the log warns of it" grep -q 'warning disk: only [0-9]* MiB more fit' "$work/1.log"
shoal 1 metrics | grep -qE '^shoal_disk_usable_bytes [0-9]{6,7}$' || fail "the metric differs"
head -c $((10 * mib)) /dev/zero >>"$work/disk/other"
wait_for 20 "nothing is usable on a full disk" shows '.usable == 0 and .members[0].disk == "full"'

# --- an enlarged disk ---

mount -o remount,size=1g "$work/disk" || fail "cannot enlarge the disk"
wait_for 20 "the new capacity is published" shows ".members[0] | .capacity == 1024 * $mib and .disk == \"works\""
head -c $((280 * mib)) /dev/urandom | put 1 - more >/dev/null || fail "the node cannot exceed the map of its first disk"
shows "$is_low | not" || fail "the warning remains"
shoal 1 rm --now more || fail "cannot remove"
ok "the node uses its enlarged disk"

join 2 1
wait_for 60 "two replicas on one file system need twice the space" shows '.usable / .members[1].usable | . > 0.45 and . < 0.55'

mount -o remount,size=4g "$work/disk" || fail "cannot enlarge the disk"
wait_for 20 "a much larger disk needs a restart" grep -q 'restart the node to use all of it' "$work/1.log"
