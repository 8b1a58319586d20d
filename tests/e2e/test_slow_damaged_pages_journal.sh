#!/bin/sh
# Each kind of page in the journal of a node without replicas fails, for one start and for good.
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/bad_pages.sh"

fill_node layout=flat
spoil_each_page log

page='log: the last record'
reset_node
start 1
echo the-last-file >"$work/files/last"
put 1 "$work/files/last" docs/last >/dev/null || fail "cannot store"
kill_nodes 1
rm -r "$work/intact"
cp -a "$work/1" "$work/intact"
journal=$(grep -l the-last-file "$work"/1/log/wal-*)
offset=$(($(grep -abo the-last-file "$journal" | cut -d: -f1) / 4096 * 4096))
fail_one_start "$journal" "$offset"
ok "$page is unreadable for one start"

reset_node
! with_bad_sector "$journal" "$offset" starts || fail "$page: the node serves without it"
refused 1 'repair --yes' "the loss needs consent" with_bad_sector "$journal" "$offset" shoal 1 rescue --repair
expect 0 "$page is given up" with_bad_sector "$journal" "$offset" shoal 1 rescue --repair --yes
with_bad_sector "$journal" "$offset" starts || fail "$page: the node does not start after the repair"
find_missing
! grep -vx last "$work/missing" || fail "$page: other files are lost"
stop_node 1

page='log: a corrupt record'
reset_node
printf 'damaged!' | dd of="$journal" bs=1 seek="$(grep -abo the-last-file "$journal" | cut -d: -f1)" conv=notrunc status=none
for run in first second third; do
    start 1
    put 1 "$work/files/last" "docs/$run" >/dev/null || fail "$page: cannot store"
    says 1 7 '^degraded' || fail "$page: the $run start hides the loss"
    grep -q 'shoal rescue --repair' "$work/stdout" || fail "$page: no remedy"
    stop_node 1
done
refused 1 'repeat the command with --yes' "the loss needs consent" shoal 1 rescue --repair
expect 0 "$page is given up" shoal 1 rescue --repair --yes
for run in first second; do
    start 1
    wait_for 30 "$page: the verdict after the repair" says 1 0 .
    must_be_same 1 "docs/$run" "$work/files/last"
    stop_node 1
done
