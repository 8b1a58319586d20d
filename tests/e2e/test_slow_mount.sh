#!/bin/sh
# shoal mount: two mounts of one bucket on three nodes, with ordinary programs, crashes, a quota and a full swarm.
# ROUNDS (default 30) scales the checks that repeat, and SEED (default 1) chooses the random calls.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
rounds=${ROUNDS:-30}
(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'

at_end() {
    for name in a b c below readonly; do
        fusermount3 -uzq "$work/$name" 2>/dev/null
    done
}

# In this order: stat fails until a stale mount is cleared, so the entry that grep then finds is the new one.
serves() { # NAME
    stat -f "$work/$1" >/dev/null 2>&1 && grep -q " $work/$1 " /proc/mounts
}

mount_at() { # NAME NODE BUCKET [OPTION...]
    local name="$1" node="$2" bucket="$3"
    shift 3
    mkdir -p "$work/$name" 2>/dev/null
    "$SHOAL" mount -f -d "$work/$node" "$@" "$bucket" "$work/$name" 2>>"$work/$name.log" &
    echo $! >"$work/$name.pid"
    pids="$pids $!"
    wait_for 30 "mount $name" serves "$name"
}

unmount() { # NAME
    fusermount3 -u "$work/$1" || fail "$1 cannot be unmounted"
    wait "$(pid_of "$1")" || fail "mount $1 ends with a failure"
}

swarm 3 --arcs 4 --capacity "$((400 + rounds * 4))MiB"
shoal 1 bucket create home layout=fs || fail 'no bucket'
mount_at a 1 home
mount_at b 2 home

for check in names content shortened lengthened fresh_reads exclusive_creation racing_creation sqlite \
    crossing_renames maildir fresh_names other_routes followers read_ahead locks appends reopened_lock buffered_stat \
    upgrades lost_lock; do
    MOUNT_PID=$(pid_of a) python3 "$e2e/mount_checks.py" "$check" "$work/a" "$work/b" "$rounds" || fail "$check"
    ok "$check"
done
grep -q 'locks of an open file were lost' "$work/a.log" || fail 'a lost lock is not logged'

# Each round appends to a file, syncs it, and kills the mount with the file still open.
: >"$work/expected"
for round in $(seq $((rounds / 10))); do
    random_file "$work/piece" $((round % 3 * 70000 + 100))
    cat "$work/piece" >>"$work/expected"
    python3 -c 'import os, sys
log = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
os.write(log, sys.stdin.buffer.read())
os.fsync(log)
os.kill(int(sys.argv[2]), 9)' "$work/a/log" "$(pid_of a)" <"$work/piece" || fail 'an append fails'
    wait "$(pid_of a)" 2>/dev/null
    mount_at a 1 home
    cmp "$work/a/log" "$work/expected" || fail 'a synced append is lost'
done
ok "$((rounds / 10)) synced appends survive the death of their mount, whose mount point is cleared"

# The kernel sends no fsync for these writes. The file stays open, because a close would commit them.
truncate -s 64K "$work/a/direct"
python3 "$e2e/direct_write.py" "$work/a/direct" "$(pid_of a)" || fail 'a direct write fails'
wait "$(pid_of a)" 2>/dev/null
mount_at a 1 home
[ "$(head -c 7 "$work/a/direct")" = durable ] || fail 'an asynchronous write with O_DSYNC is lost'
ok 'an asynchronous write with O_DSYNC survives the death of its mount'

shoal 1 snapshot create home before || fail 'no snapshot'
echo more >>"$work/a/log"
rm -r "$work/a/names"
unmount b
mount_at b 2 home --snapshot before
cmp "$work/b/log" "$work/expected" || fail 'a file of the snapshot has changed'
[ -p "$work/b/names/fifo" ] || fail 'the snapshot has lost a name'
touch "$work/b/new" 2>/dev/null && fail 'a snapshot accepts a write'
unmount b
ok 'a snapshot keeps its content'

is_empty() { # TABLE DIRECTORY...
    local table="$1" directory
    shift
    for directory; do
        [ ! -d "$directory" ] || mdb_stat -s "$table" "$directory" | grep -q 'Entries: 0$' || return 1
    done
}
holds_no_chunk() { # NODE
    is_empty chunks "$work/$1/chunks" "$work/$1/chunks"/[0-9]*
}
is_empty refs "$work/1/meta" && fail 'the check for garbage does not see the references'
holds_no_chunk 1 && fail 'the check for garbage does not see the chunks'
shoal 1 bucket set home keep=1s || fail 'the retention cannot be set'
shoal 1 snapshot rm home before || fail 'the snapshot cannot be removed'
find "$work/a" -mindepth 1 -delete || fail 'the tree cannot be removed'
for node in 1 2 3; do
    wait_for 300 "node $node holds no reference" is_empty refs "$work/$node/meta"
    wait_for 60 "node $node holds no chunk" holds_no_chunk "$node"
done
ok 'no chunk or reference remains after the retention time'

# Random calls can abandon a stored block, which a node keeps for an hour, so they follow the check for garbage.
mount_at b 2 home
# Where that is permitted, mount C has its own PID namespace, and so cannot tell its callers apart.
# LeakSanitizer would need a /proc of that namespace.
set -- unshare --pid --kill-child env "ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0"
"$@" true 2>/dev/null || set --
mkdir "$work/c"
"$@" "$SHOAL" mount -f -d "$work/3" home "$work/c" 2>>"$work/c.log" &
echo $! >"$work/c.pid"
pids="$pids $!"
wait_for 30 'mount c' serves c
mkdir -p "$work/a/live/www"
mount_at below 3 home/live/www
mount_at readonly 2 home/live --read-only
python3 "$e2e/mount_differential.py" "${SEED:-1}" $((rounds * 100)) "$work/local" "$work/a" "$work/a/live/www" \
    "$work/b/live/www" "$work/c/live/www" "$work/below" "$work/readonly/www" || fail 'the mounts differ from a local directory'
unmount below
unmount readonly
mkdir "$work/a/sidecar"
for check in lengthened fresh_reads; do
    python3 "$e2e/mount_checks.py" "$check" "$work/a/sidecar" "$work/c/sidecar" "$rounds" || fail "$check in mount C"
done
unmount b
unmount c
ok 'random calls on five mounts equal those on a local directory'

# The flush at this exec waits for the quorum, while the process holds its exec lock.
mkfifo "$work/go"
python3 -c 'import os, sys
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
os.write(file, b"x")
open(sys.argv[2]).read()
os.execvp("true", ["true"])' "$work/a/exec" "$work/go" &
execer=$!
{ kill_nodes 2 3; } 3>"$work/go"
mkdir "$work/a/waits" &
waiter=$!
timeout -s KILL 2 mkdir "$work/a/killed/x"
running "$waiter" || fail 'a call does not wait for a quorum'
start 2 --capacity "$((400 + rounds * 4))MiB"
wait "$waiter" || fail 'a call does not continue when the quorum returns'
wait "$execer" || fail 'an exec does not continue when the quorum returns'
start 3 --capacity "$((400 + rounds * 4))MiB"
ok 'without a quorum, a call waits and can be killed'

shoal 1 bucket create small layout=fs size=3MB || fail 'no second bucket'
mount_at b 2 small
python3 "$e2e/mount_checks.py" over_quota "$work/b" "$work/b" 0 || fail over_quota
ok 'a quota gives EDQUOT, which a rename and every close report'
dd if=/dev/urandom of="$work/a/huge" bs=1M count=$((500 + rounds * 4)) 2>&1 | grep -q 'No space left' || fail 'no ENOSPC'
rm "$work/a/huge" || fail 'a full swarm refuses a removal'
ok 'a full swarm gives ENOSPC'
unmount a
unmount b
