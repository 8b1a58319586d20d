#!/bin/sh
# One row of a lone node's state is corrupt, for each row in turn. A backup still saves the rest and keeps the earlier
# snapshot, and listings show the rest. No command omits a file and succeeds. STEP=1 tries three times as many rows.
. "$(dirname "$0")/lib.sh"

BUCKETS='plain coded sealed tree'
export XDG_CONFIG_HOME="$work/config"

must() {
    "$@" >"$work/stdout" 2>&1 || fail "$*: $(cat "$work/stdout")"
}

count_files() { # DIRECTORY
    find "$1" -type f | wc -l
}

check_backup() { # ROW
    run shoal 1 backup --full --keep 1 "$work/backup"
    saved=$status
    [ "$saved" -eq 0 ] || [ "$saved" -eq 7 ] || fail "$1 stops the backup: $(cat "$work/stderr")"
    run "$SHOAL" restore --to "$work/out/restored" "$work/backup"
    restored=$(count_files "$work/out/restored")
    [ "$restored" -ge 11 ] || fail "$1 leaves $restored of 12 files in the backup: $(cat "$work/stderr")"
    [ "$restored" -lt 12 ] || return 0
    [ "$saved $status" = '7 7' ] || fail "$1: a file is missing, but backup and restore exit with $saved and $status"
    [ "$(count_files "$work/backup/snapshots")" -eq 2 ] || fail "$1: the snapshot with the last copy is gone"
    grep -q '"format":5' "$work/backup/shoal-backup" || fail "$1: release 0.6.0 would take the gap for a removal"
    gaps=$((gaps + 1))
}

check_listings() { # ROW
    for bucket in $BUCKETS; do
        run shoal 1 ls -r "$bucket/"
        listed=$(grep -c '/[abc]$' "$work/stdout")
        [ "$listed" -lt 3 ] || continue
        [ "$listed $status" = '2 1' ] || fail "$1: ls shows $listed files, and exits with $status: $(cat "$work/stderr")"
        run shoal 1 get -r "$bucket/" "$work/out/$bucket"
        [ "$(count_files "$work/out/$bucket") $status" = '2 1' ] || fail "$1: get -r: $(cat "$work/stderr")"
        run shoal 1 sync --back --delete "$work/files" "$bucket/"
        [ "$(count_files "$work/files") $status" = '3 1' ] || fail "$1: sync --delete: $(cat "$work/stderr")"
    done
}

mkdir -p "$work/files/folder"
random_file "$work/files/a" 10
random_file "$work/files/folder/b" 3000
random_file "$work/files/c" 100000
found 0 --arcs 4 --replicas 1
must shoal 0 bucket create coded class=coded after=0 versioning=enabled
must shoal 0 bucket create sealed --encrypt
must shoal 0 bucket create tree layout=fs
for bucket in $BUCKETS; do
    must put 0 "$work/files/a" "$bucket/c"
    must shoal 0 sync "$work/files" "$bucket/"
    must shoal 0 kv put settings "$bucket" value
done
must shoal 0 backup "$work/intact"
stop_node 0

start_with_corrupt() { # ROW
    rm -rf "$work/1" "$work/backup" "$work/out"
    mkdir "$work/out"
    cp -a "$work/0" "$work/1"
    cp -a "$work/intact" "$work/backup"
    must python3 "$e2e/corrupt_row.py" "$work/1/meta" "$1"
    start 1
}

# Patterns of rows. After a position, a key of a file system has its bucket and a tag: h for the head, i for an inode.
TREE='^hard:.\{16\}0474726565'
BOOKMARK='^clients:.\{16\}41.\{64\}$'
KEY='^spaces:.*6b706c61696e$'
python3 "$e2e/corrupt_row.py" "$work/0/meta" >"$work/rows" || fail "cannot list the rows"
head=$(grep "${TREE}68\$" "$work/rows")
home=$(echo "$head" | sed 's/^hard://; s/68$//') # the key of the bucket's own rows in that partition
{
    grep -E '^(names|past|spaces):' "$work/rows"
    grep "${TREE}\(6[259]\|78\)" "$work/rows"
    grep -e "$TREE\$" -e '^buckets:' "$work/rows" | grep -v "$home" | awk 'NR % 8 == 0'
} | awk -v step="${STEP:-3}" 'NR % step == 0' >"$work/chosen"

echo "hard:$home" >>"$work/chosen"
grep "$BOOKMARK" "$work/rows" >>"$work/chosen" || fail "the backup has left no bookmark"
gaps=0
while read -r row <&3; do
    start_with_corrupt "$row"
    check_backup "$row"
    check_listings "$row"
    kill_nodes 1
done 3<"$work/chosen"
[ "$gaps" -gt 0 ] || fail "no corrupt row has cost a file"
ok "each of $(wc -l <"$work/chosen") corrupt rows costs at most its own file, and $gaps of them do"

for row in "$head" "buckets:$home"; do
    start_with_corrupt "$row"
    expect 7 "a backup continues without a file system whose head is corrupt" shoal 1 backup "$work/backup"
    grep -q 'rescue --repair' "$work/stderr" || fail "it names no remedy: $(cat "$work/stderr")"
    stop_node 1
    must shoal 1 rescue --repair --yes
    start 1
    expect 0 "after the advised repair, the backup is whole" shoal 1 backup "$work/backup"
    must "$SHOAL" restore --to "$work/out/restored" "$work/backup"
    must diff -r "$work/files" "$work/out/restored/tree"
    kill_nodes 1
done

start_with_corrupt "$(grep "$KEY" "$work/rows")"
expect 7 "a backup continues behind a corrupt key" shoal 1 backup "$work/backup"
found 2 --arcs 4
refused 1 'lacks keys.*--skip-corrupt' "its restore needs consent" shoal 2 restore "$work/backup"
expect 7 "and then succeeds" shoal 2 restore --skip-corrupt "$work/backup"
expect 0 "with the later keys" shoal 2 kv get settings tree
