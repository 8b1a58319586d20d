#!/bin/sh
# Each leaf of a file system is destroyed on a node without replicas. After the repair no file has wrong content, the report
# accounts for all that are lost, and new files overwrite none.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/bad_pages.sh"

SMALL=60
LARGE=20
fill_node layout=fs
python3 "$e2e/lmdb_pages.py" "$work/intact/meta/data.mdb" hard | grep -E '^(hard|buckets|refs) leaf' >"$work/pages" ||
    fail "cannot list the pages"
while read -r tree _ offset rows <&3; do
    page="a leaf of '$tree' at $offset"
    reset_node
    dd if=/dev/zero of="$work/1/meta/data.mdb" bs=4096 seek=$((offset / 4096)) count=1 conv=notrunc status=none
    shoal 1 rescue --repair --yes >"$work/report" || fail "$page: the repair fails"
    starts || fail "$page: the node does not start after the repair"
    for name in new1 new2 new3; do
        put 1 "$work/files/tiny000" "docs/$name" >/dev/null || fail "$page: cannot store"
    done
    find_missing
    counted=$(sed -n 's/^files .*: //p' "$work/report" | jq -s 'add // 0')
    [ "$missing" -le "$counted" ] || fail "$page: $missing files are lost, but: $(cat "$work/report")"
    [ "$counted" -le "$rows" ] || fail "$page: it had $rows rows, but: $(cat "$work/report")"
    while read -r name; do
        put 1 "$work/files/$name" "docs/$name" >/dev/null || fail "$page: cannot store $name again"
    done <"$work/missing"
    is_usable
    stop_node 1
    ok "$page: $missing files lost"
done 3<"$work/pages"
