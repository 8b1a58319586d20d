#!/bin/sh
# The mount of a login with read access: its locks, and the requests for trees that 'put -r' has written.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'

at_end() {
    for name in writer reader snapshot; do
        fusermount3 -uzq "$work/$name" 2>/dev/null
    done
}

mount_at() { # NAME COMMAND...
    local name="$1"
    shift
    mkdir "$name"
    "$@" -f home "$work/$name" 2>>"$name.log" &
    echo $! >"$name.pid"
    pids="$pids $!"
    wait_for 60 "mount $name" grep -q " $work/$name " /proc/mounts
}

unmount() { # NAME
    fusermount3 -u "$work/$1" || fail "$1 cannot be unmounted"
    wait "$(pid_of "$1")" || fail "mount $1 ends with a failure"
}

requests() {
    shoal 1 metrics | awk '/^shoal_operations_total\{operation="fs/ { sum += $2 } END { print sum + 0 }'
}

# The one mount polls each second.
needs_at_most() { # REQUESTS DESCRIPTION COMMAND...
    local most="$1" description="$2" since before count
    shift 2
    since=$(date +%s)
    before=$(requests)
    "$@" >/dev/null || fail "$description fails"
    count=$(($(requests) - before))
    [ "$count" -le $((most + $(date +%s) - since)) ] || fail "$description needs $count requests"
    ok "$description needs $count requests"
}

cd "$work" || exit 1
python3 "$e2e/mount_reader_checks.py" make_trees local || fail 'no trees'
swarm 1 --arcs 4
shoal 1 bucket create home layout=fs versions=0 || fail 'no bucket'
shoal 1 put -r local/ home/ >/dev/null || fail 'no put'
shoal 1 snapshot create home first || fail 'no snapshot'
login=SHOAL_CREDENTIALS=$(shoal 1 invite --client --allow read | "$SHOAL" login --print) || fail 'no login'

mount_at snapshot env "$login" "$SHOAL" mount --snapshot first
needs_at_most 25 'grep -r of 200 files in a snapshot' grep -rc text snapshot/flat
unmount snapshot

mount_at reader env "$login" "$SHOAL" mount
has_leases() {
    local before
    before=$(requests)
    stat reader >/dev/null && [ "$(requests)" = "$before" ]
}
wait_for 60 'the mount has leases' has_leases
ls -l reader/flat >/dev/null || fail 'no listing'
needs_at_most 5 'a repeated ls -l of 200 files' ls -l reader/flat
needs_at_most 300 'grep -r of 1,511 files in 440 directories' grep -rc text reader/source
diff -r local/source reader/source || fail 'the files that were read ahead differ'
needs_at_most 400 'find -size among 40,000 names' find reader/large -size +1

mount_at writer "$SHOAL" mount -d "$work/1"
for check in sums flocks; do
    python3 "$e2e/mount_reader_checks.py" "$check" writer reader || fail "$check"
    ok "$check"
done
unmount reader
unmount writer
