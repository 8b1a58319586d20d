#!/bin/sh
# What a two-way directory remembers, its status, and the operator's view of the machines, with single runs.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"
compat=$e2e/../compat

folder=docs/family/
found 1 --arcs 4
found 2 --arcs 1
mkdir a b never
for i in 1 2 3 4 5 6 7; do echo "text $i" >"a/$i"; done
refused 2 'remembers no folder' "a new directory needs a folder" shoal 1 sync --two-way never
refused 1 'mount its disk' "a watcher's unit retries for a missing directory" shoal 1 sync --two-way --watch missing
holds "which is not created" [ ! -e missing ]
refused 2 'with --status' "a status changes nothing" "$SHOAL" sync --status --allow-empty a

# ---- the folder and the swarm
expect 0 "a first run through a data directory" "$SHOAL" sync -d 1 --two-way a "$folder"
log_in_as ben
expect 0 "a first run through the only login" env -u SHOAL_DATA HOME="$work" "$SHOAL" sync --two-way b "$folder"
shoal 2 invite --client | "$SHOAL" login --as other >/dev/null 2>&1 || fail "no second login"
echo new >a/8
expect 0 "the name suffices, from anywhere" env -C never SHOAL_DATA="$work/2" "$SHOAL" sync --two-way ../a
expect 0 "also beside another login" env SHOAL_SWARM=other "$SHOAL" sync --two-way b
holds "and the file has travelled" [ -e b/8 ]
echo garbage >b/.shoal-sync/base
expect 0 "and after the base is corrupt" "$SHOAL" sync --two-way b
expect 0 "the other swarm has no files" [ -z "$(shoal 2 ls -r docs/ 2>/dev/null)" ]
cp -a a copy
expect 0 "an option selects another swarm" shoal 2 sync --two-way copy
expect 0 "which has the files then" shoal 2 stat docs/family/8
rm a/.shoal-sync/swarm a/.shoal-sync/status
shows "a directory of release 0.8.0 has a status" a '.folder == "docs/family/" and .last_sync == null and .pending_bytes == 0'
expect 0 "and a folder" shoal 1 sync --two-way a
mkdir -p old/.shoal-sync
cp "$compat/sync-base-1/base" "$compat/sync-status-1/swarm" "$compat/sync-status-1/status" old/.shoal-sync
shows "the fixtures are readable" old '.last_success != null and .problems.hold == 5 and (.examples | length) == 5'
expect 1 "a missing login selects no other swarm" "$SHOAL" sync --two-way old
holds "but is named" grep -q 'no login named laptop' stderr

# ---- the status
shows "a synced directory" b '.last_success == .last_sync and .last_sync != null and .pending_bytes == 0 and (.needs_attention | not)'
stop_node 1
echo 'edited in b' >b/1
rm b/8
shows "edits count while the swarm is down" b '.store_files == 1 and .pending_bytes == 12 and .remove_files == 1'
expect 5 "a run fails" "$SHOAL" sync --two-way a
shows "which is no problem" a '.offline and (.needs_attention | not) and .last_success != null'
start 1
echo 'edited in a' >a/1
must sync --two-way a
must sync --two-way b
must sync --two-way a
shows "a conflict" a '.problems.conflict == 1 and (.conflicts[0] | startswith("1.conflict-")) and (.offline | not)'
rm a/1.conflict-*
shows "ends with its file" a '.needs_attention | not'
mkdir a/cache
echo large >a/cache/file
echo /cache >a/.shoal-sync/ignore
shows "ignored files are not pending" a '.store_files == 0'
rm a/[2-7]
jq '.last_success_ms = 1000' a/.shoal-sync/status >earlier && cp earlier a/.shoal-sync/status
expect 1 "a loss is held" "$SHOAL" sync --two-way a
shows "and is no success" a '.problems.hold == 7 and .remove_files == 0 and .last_success == "1970-01-01T00:00:01Z"'
expect 0 "the text" "$SHOAL" sync --status a
holds "gives the remedy" grep -q 'shoal sync --two-way --restore-held a$' stdout
holds "and counts the rest" grep -q 'and 2 more' stdout

# ---- the operator's view
holds "the operator sees each machine" has_machines 'length == 2 and (map(select(.directory == "a"))[0].problems.hold == 7)
    and (map(select(.directory == "b"))[0] | .last_sync != null and .state == "1 file is in conflict")'
expect 0 "so does a member" "$SHOAL" sync -s ben --status
holds "as text" grep -q '^docs/family/ .* a  .* ago)  *7 deletions are held back$' stdout
expect 0 "no listing has the records" [ -z "$(shoal 1 ls -r docs/ | grep shoal-sync)" ]
holds "they name held and conflicting files" has_machines '[.[].examples[]] | group_by(.problem) | map(length) == [1, 5]
    and (.[0][0].path | startswith("1.conflict-"))'
expect 0 "the verdict stays" [ "$(status_json 1 .verdict)" = "$(status_json 2 .verdict)" ]
expect 0 "the hold ends" "$SHOAL" sync --two-way --restore-held a
holds "for the operator too" has_machines 'map(.problems.hold) | add == 0'

# ---- a notice
agree_on_names() {
    for directory in a b a; do expect 0 "a run" "$SHOAL" sync --two-way "$directory" >/dev/null; done
}
rm a/1.conflict-*
for gone in old new; do
    echo "$gone is resolved" >a/old
    agree_on_names
    mv a/old a/new
    must sync --two-way a
    echo edit >>b/old
    agree_on_names
    shows "an edit of a renamed file needs attention" b '.examples == [{problem: "rename", path: "old", detail: "new"}]'
    holds "also for the operator" has_machines 'any(.directory == "b" and .problems.rename == 1)'
    expect 0 "whose record names no file of another problem" [ -z "$(shoal 1 kv ls --json docs/family/.shoal-sync | grep -w new)" ]
    mv "b/$gone" kept
    shows "until the $gone path is gone" b '.needs_attention | not'
    agree_on_names
    mv kept "b/$gone"
    shows "and it does not return" b '.needs_attention | not'
    rm b/old b/new
    agree_on_names
done

mkdir a/build
agree_on_names
echo '*.o' >b/.shoal-sync/ignore
echo object >b/build/main.o
rmdir a/build
agree_on_names
shows "a deleted directory that stays needs no attention" b '.problems.failure == 0 and .ignored_files == 1'

log_in_as reader --allow read
expect 0 "a login that may only read still syncs" "$SHOAL" sync -s reader --two-way c "$folder"
expect 1 "without a refused request" grep 'client reader: .*permission denied' 1.log
log_in_as contributor --write-prefix "$folder"
expect 0 "a reader that may write this folder" "$SHOAL" sync -s contributor --two-way contributed "$folder"
holds "stores its record" has_machines 'any(.directory == "contributed")'

must kv put docs/family/.shoal-sync fixture "$(cat "$compat/sync-status-1/record")"
must kv put docs/family/.shoal-sync later '{"format":2,"machine":"later"}'
must kv put docs/family/.shoal-sync text 'no record'
must kv put docs/family/.shoal-sync odd '{"format":1,"machine":"a\u001b[2J\nb\u202e","last_sync_ms":-1,"problems":{"hold":7}}'
holds "odd records stay text" has_machines 'INDEX(.id) | .fixture.problems.hold == 5 and (.later.readable or .text.readable | not)
    and .odd.machine == "a?[2J?b???" and .odd.last_sync == null'
expect 0 "and stop no sync" "$SHOAL" sync --two-way b

expect 0 "an encrypted bucket" shoal 1 bucket create --encrypt private
expect 0 "is synced" shoal 1 sync --two-way d private/diary/
expect 0 "without revealing its folder" [ -z "$(shoal 1 space ls | grep diary)" ]

# ---- what a directory's name alone must not do
folder=docs/family/guarded/
mkdir -p e/Private
echo secret >e/Private/diary
must sync --two-way --exclude /Private e "$folder"
refused 2 'had --exclude' "a run without the last patterns" "$SHOAL" sync --two-way e
expect 0 "with them" "$SHOAL" sync --two-way --exclude /Private e
expect 3 "nothing private is stored" shoal 1 stat "${folder}Private/diary"
expect 0 "the folder's name ends them" shoal 1 sync --two-way e "$folder"
expect 2 "a mistyped folder" shoal 1 sync --two-way e docs/gaurded/
shows "is no problem of the directory" e '.needs_attention | not'

log_in_as reused
expect 0 "a login" "$SHOAL" sync -s reused --two-way e
"$SHOAL" logout reused >/dev/null 2>&1
shoal 2 invite --client | "$SHOAL" login --as reused >/dev/null 2>&1 || fail "no login to the other swarm"
refused 1 'another swarm' "its name now stands for another swarm" "$SHOAL" sync --two-way e
expect 3 "which gets no file" shoal 2 stat "${folder}Private/diary"
expect 0 "the old swarm still works" "$SHOAL" sync -s ben --two-way e
expect 0 "the folder's name allows the other" "$SHOAL" sync -s reused --two-way e "$folder"

for i in $(seq 256); do
    must kv put docs/crowd/.shoal-sync "$i" "{\"format\":1,\"last_sync_ms\":$((1000 + i))}"
done
must sync --two-way f docs/crowd/
holds "a new record replaces the oldest" has_machines 'map(select(.folder == "docs/crowd/")) | length == 256 and all(.id != "1")'

must backup backup
must sync --two-way f docs/crowd/
must restore --merge backup
expect 0 "a merged backup finds no conflict in the records" [ -z "$(shoal 1 space ls | grep conflict)" ]
