#!/bin/sh
# A bit flips in LMDB's list of tables under a running node. No listing or backup may miss a file because of it (I11).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

# misname N STORE TABLE: the name's last letter changes from s to r.
misname() {
    local file="$work/$1/$2/data.mdb" page offset
    signal STOP "$(pid_of "$1")"
    page=$(python3 "$e2e/lmdb_pages.py" "$file" | sed -n 's/^tables leaf \([0-9]*\) .*/\1/p')
    offset=$(tail -c "+$((page + 1))" "$file" | head -c 4096 | grep -abo "$3" | tail -n 1 | cut -d : -f 1)
    printf r | dd of="$file" bs=1 seek=$((page + ${offset:?} + ${#3} - 1)) conv=notrunc status=none
    signal CONT "$(pid_of "$1")"
}

lists_all() { # N
    run shoal "$1" ls -r docs/
    [ "$status" -eq 0 ] || return 1
    [ "$(grep -c file "$work/stdout")" -eq 60 ] || fail "ls shows $(grep -c file "$work/stdout") of 60 files"
}

# A commit that is under way replaces the page, so the fault may have to be repeated.
exits_for_names() {
    misname 2 meta names
    wait_for 60 "a listing" lists_all 1
    until_true 3 gone "$(pid_of 2)"
}

exits_for_chunks() {
    misname 1 chunks chunks
    ! same 1 large/file "$work/large" && until_true 20 gone "$(pid_of 1)"
}

mkdir "$work/files"
for i in $(seq 60); do
    echo "$i" >"$work/files/file$i"
done
random_file "$work/large" 300000

# A node whose disk has failed drops its queued operations without freeing them (uv_disk_close).
ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 found 1 --arcs 8
expect 0 "small files" shoal 1 put -r "$work/files" docs/
expect 0 "a large file" put 1 "$work/large" large/file
wait_for 20 "the exit for the chunks" exits_for_chunks
start 1
wait_for 30 "the only copy of the large file" same 1 large/file "$work/large"
ok "a restart repairs the list of the chunk file"

ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 join 2 1
join 3 1
await_healthy 1 3
wait_for 60 "the exit for the names" exits_for_names
expect 0 "a backup" shoal 1 backup --keep 1 "$work/backup"
start 2
await_healthy 1 3
kill_nodes 1
wait_for 60 "a listing through the repaired node" lists_all 2
ok "every listing was complete"
