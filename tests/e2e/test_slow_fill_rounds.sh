#!/bin/sh
# I21 on small, unequal ext4 images: rounds of filling the swarm and removing at random, with mixed sizes, kept versions,
# a mount, restarts, a join and a file with gathered leaves. ROUNDS (default 2) sets their number.
# shellcheck shell=dash
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/small_disks.sh
. "$e2e/small_disks.sh"
rounds=${ROUNDS:-2}
(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'

at_end() {
    fusermount3 -uzq "$work/mount"
    remove_disks
}

# Stores batches of 4 MB until one is refused. A batch has files of each size in equal parts.
fill() { # FOLDER SIZE...
    local folder="$1" batch size
    shift
    for batch in $(seq 60); do
        rm -rf "$work/batch"
        mkdir "$work/batch"
        for size; do
            head -c $((4000000 / $#)) /dev/urandom | split -b "$size" -a 3 - "$work/batch/$size-"
        done
        run shoal 1 put -r "$work/batch" "$folder/$batch/"
        if [ "$status" -ne 0 ]; then
            grep -q 'disk full' "$work/stderr" || fail "a put fails for another reason: $(tail -n 3 "$work/stderr")"
            return
        fi
    done
    fail "the disks never fill up"
}

remove_share() { # BUCKET PERCENT [OPTION...]
    local bucket="$1" percent="$2"
    shift 2
    shoal 1 ls -r "$bucket/" | grep -v '/$' >"$work/names"
    shuf -n $(($(wc -l <"$work/names") * percent / 100)) "$work/names" |
        xargs -r -P 16 -n 50 "$SHOAL" rm -d "$work/1" "$@" >/dev/null || fail "cannot remove from $bucket"
}

purge() { # BUCKET
    run shoal 1 rm -r --now "$1/"
    [ "$status" -eq 0 ] || [ "$status" -eq 3 ] || fail "cannot empty $1: $(tail -n 3 "$work/stderr")"
}

stored_kb() {
    for bucket in plain kept; do
        shoal 1 ls -r --json "$bucket/"
    done | jq -s '[.. | .size? // empty] | add / 1000 | floor'
}

usable_bytes() { # N
    shoal "$1" metrics | awk '$1 == "shoal_disk_usable_bytes" { print $2 }'
}

has_space() { # N BYTES
    [ "$(usable_bytes "$1")" -ge "$2" ]
}

# A small disk keeps its one file of chunks, unless a short address space makes that count as full.
start_short() { # N
    local program="$SHOAL"
    SHOAL=$work/short
    printf '#!/bin/sh\nulimit -v 800000 && exec "%s" "$@"\n' "$program" >"$SHOAL"
    chmod +x "$SHOAL"
    start "$1"
    SHOAL=$program
}

has_gathered_leaves() { # N
    "$TOOLS/leaves" "$work/$1/chunks" | awk '{ exit !($1 >= 12 && $2 == 1) }'
}

gather_leaves() { # N
    if [ -n "${SANITIZE:-}" ]; then
        echo "skipped: gathered leaves, because a sanitizer cannot start in a short address space"
        return
    fi
    stop_node "$1"
    start_short "$1"
    random_file "$work/next" 100000
    put "$1" "$work/next" plain/next || fail "cannot store"
    wait_for 60 "gathered leaves" has_gathered_leaves "$1"
    stop_node "$1"
    start "$1"
}

# Node 1 never fills. Node 3 overflows while the others are a quorum, and node 2 then stops the writes.
make_disk 1 160
make_disk 2 96
make_disk 3 72
make_disk 4 80
# A small node would give up arcs for a larger, older one, and the capacity would then differ between the rounds.
found 3 --arcs 16
join 2 3
join 1 3
await_healthy 1 3
members=3
shoal 1 bucket create kept keep=30d >/dev/null || fail 'cannot keep versions'
shoal 1 bucket create home layout=fs >/dev/null || fail 'cannot create a file system'
mkdir "$work/mount"
"$SHOAL" mount -f -d "$work/1" home "$work/mount" 2>"$work/mount.log" &
pids="$pids $!"
wait_for 30 "the mount" grep -q " $work/mount " /proc/mounts
random_file "$work/witness" 1500000
put 1 "$work/witness" witness || fail "cannot store"
empty_bytes=$(usable_bytes 3)

mkdir "$work/tree"
head -c 40000000 /dev/urandom | split -b 33000 -a 3 - "$work/tree/"
shoal 2 put -r "$work/tree" plain/tree/ >/dev/null || fail "cannot store a tree"
gather_leaves 2
fill plain/first 30000 500000
shoal 2 get -r plain/tree/ "$work/copy" >/dev/null || fail "cannot read the tree"
diff -r "$work/tree" "$work/copy" || fail "the tree has changed"
purge plain
wait_for 120 "the space of a file with gathered leaves" has_space 2 $((empty_bytes * 3 / 4))
await_healthy 1 3
ok "a small disk gathers leaves, fills up, and gets its space back"

for round in $(seq "$rounds"); do
    head -c 2000000 /dev/urandom >"$work/mount/file" || fail "cannot write to the mount"
    fill plain/a 9000 15000 30000 500000
    [ "$(stored_kb)" -ge 20000 ] || fail "the puts end at $(stored_kb) kB, although two nodes have space"
    fill kept/a 9000 15000
    fitted_kb=$(stored_kb)
    first_kb=${first_kb:-$fitted_kb}
    [ "$fitted_kb" -ge $((first_kb * 9 / 10)) ] || fail "$first_kb kB fitted at first, and now $fitted_kb kB"
    remove_share kept 60
    shoal 1 invite >/dev/null || fail "no ticket on full disks"
    victim=$(shuf -n 1 -i "2-$members")
    kill_nodes "$victim"
    start "$victim"

    remove_share plain 45 --now
    wait_for 120 "space after a part was removed" has_space 2 2000000
    fill kept/b 12000 30000
    : >"$work/mount/file" || fail "cannot truncate in a full mount"
    purge kept
    purge plain
    until_true 120 has_space 3 $((empty_bytes * 3 / 4)) ||
        fail "only $(usable_bytes 3) of $empty_bytes bytes are usable again: $(du -k "$work/3/")"
    if [ "$round" -eq $((rounds / 2)) ]; then
        join 4 1
        members=4
    fi
    await_healthy 1 "$members"
    must_be_same 3 witness "$work/witness"
    ok "round $round: $fitted_kb kB fitted"
done

# The batch of writes that fails is no part of the file, so the removal does not free its space.
dd if=/dev/urandom of="$work/mount/file" bs=1M count=32 conv=fsync status=none || fail "cannot write to the mount"
dd if=/dev/urandom of="$work/mount/file" bs=1M seek=32 count=300 conv=fsync 2>/dev/null && fail "the mount never fills up"
rm "$work/mount/file" || fail "cannot remove in a full mount"
[ "$(stat -f -c %b "$work/mount")" -gt 0 ] || fail "df shows a size of 0"
dd if=/dev/urandom of="$work/mount/next" bs=1M count=20 conv=fsync status=none || fail "a write after rm fails"
ok "a write to a full mount waits for the space of a removed file"
