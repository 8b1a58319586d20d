#!/bin/sh
# A whole swarm is rolled back, and then makes more changes than it has lost. Each reader notices that by itself.
# shellcheck source=tests/e2e/loss_lib.sh
. "$(dirname "$0")/loss_lib.sh"

roll_back() {
    stop 1 2 3
    for node in 1 2 3; do
        rm -r "$node"
        cp -a "image/$node" "$node"
        launch "$node"
    done
    await 1 2 3
    must shoal 1 put -r busy other/
    expect 0 'the swarm knows nothing' shoal 1 lost --record
}

swarm 3 --arcs 4
create_buckets
store early 6
echo early | must shoal 1 put - dated/file
install -d -m 755 home/closed
echo text >home/closed/file
must shoal 1 sync home home/
shoal 1 invite --client --allow read --prefix plain/ | must "$SHOAL" login --as reader
stop 1 2 3
mkdir image busy
seq 600 | split -l 1 - busy/
cp -a 1 2 3 image
for node in 1 2 3; do launch "$node"; done
await 1 2 3
store late 3
chmod 700 home/closed
must shoal 1 sync home home/
must shoal 1 sync --back home-copy home/
echo late >backdated
touch -d @1700000000 backdated
must shoal 1 put backdated dated/file
must shoal 1 sync --back dated dated/
copy_all
must "$SHOAL" sync -s reader --delete --back limited plain/

roll_back
refused 1 'may have lost data' 'a dry run notices' "$SHOAL" sync -s reader --dry-run --delete --back limited plain/
expect 0 'and records nothing' shoal 1 lost --record
refused 1 'may have lost data' 'a login with a prefix notices' "$SHOAL" sync -s reader --delete --back limited plain/
must diff -r before/plain limited
records 'event   rollback, .*' 'bucket  plain'
! grep tree stdout || fail 'a limited login has spoken for another bucket'
refused 1 'permission denied' 'it cannot accept the loss' "$SHOAL" lost -s reader --accept

roll_back
expect 1 'a sync without --delete notices' shoal 1 sync --back dated dated/
grep -q -- "--only '/file' instead of --update" stderr || fail "no remedy for an earlier time: $(cat stderr)"
! grep 'has not recorded' stderr || fail 'the second run of a sync cannot record the rollback'
must shoal 1 sync --only /file dated dated/
expect 0 'its remedy ends the hold' shoal 1 sync --back dated dated/
must cmp backdated dated/file
echo first | must shoal 1 put - dated/v1/file
echo second | must shoal 1 put - dated/v2/file
must shoal 1 sync --back live dated/v2/
expect 0 'a return to a version from after the loss' shoal 1 sync --back live dated/v1/
echo later | must shoal 1 put - home/closed/later
refused 1 'may have lost data' 'a lost chmod of a directory' shoal 1 sync --back home-copy home/
[ -e home-copy/closed/later ] || fail 'the held directory gets no new files'
must shoal 1 sync --update home-copy home/
expect 0 'it is copied back' shoal 1 sync --back home-copy home/
[ "$(stat -c %a home-copy/closed)" = 700 ] || fail 'the directory was opened'

roll_back
refused 7 'rolled back.*--snapshot 1' 'a backup notices, without any space' shoal 1 backup backup
records 'bucket  tree'
refused 0 'before snapshot 2 .*--snapshot 1 ' 'a restore of its snapshot warns' shoal 1 restore --to stale backup plain
cp -a backup pending
refused 0 '2 earlier snapshots are kept' 'a note within --keep' shoal 1 backup --keep 7 pending
found 5 --arcs 4
expect 0 'a restore of the whole swarm' shoal 5 restore pending
grep -q 'before snapshot 3 .*--snapshot 1 ' stderr || fail "it does not warn: $(cat stderr)"
expect 7 'the advised merge, with a conflict in the encrypted bucket' shoal 5 restore --snapshot 1 --merge pending
must shoal 5 stat plain/late-1
stop 5

roll_back
source_id=$(status_json 1 .swarm)
start_mirrors
records 'event   rollback, .*'
for bucket in $BUCKETS; do
    run nightly "$bucket"
done
run shoal 1 backup backup
stop_mirrors
start_mirrors
check_holds 5
check_acceptance

found 4 --arcs 4
must put 4 in/plain/changed plain/changed
for copy in returned dropped; do
    must shoal 1 sync --folders plain/ "$copy/"
    must shoal 1 sync --delete --hold --back "$copy" "$copy/"
    must shoal 4 sync --exclude late-1 --exclude changed "$copy" "$copy/"
    must put 4 backdated "$copy/changed"
    for attempt in first second; do
        refused 1 'another swarm than before, so 2 ' "the $attempt --hold from a restored swarm" \
            shoal 4 sync --delete --hold --back "$copy" "$copy/"
    done
done
must shoal 4 sync --update returned returned/
expect 0 'copying back ends that hold' shoal 4 sync --delete --hold --back returned returned/
must diff -r before/plain returned
expect 0 'so does giving up' shoal 4 sync --delete --hold --allow-empty --back dropped dropped/
must cmp backdated dropped/changed
touch dropped/extra
expect 0 'the swarm is then accepted' shoal 4 sync --delete --hold --back dropped dropped/
refused 0 'another swarm than in the last run' 'a replaced source' shoal 4 sync --delete --no-hold --back nightly/plain plain/
