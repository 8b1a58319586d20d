#!/bin/sh
# What a single sync remembers: edits that keep size and time, moves that need equal content, and temporary targets.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1

syncs() { # WHAT CONDITION ARGUMENT...
    local what="$1" condition="$2"
    shift 2
    run shoal 1 sync --json "$@"
    jq -e "$condition" "$work/stdout" >/dev/null || fail "$what: $(cat "$work/stdout" "$work/stderr")"
    ok "$what"
}

must() {
    shoal 1 "$@" >"$work/stdout" 2>"$work/stderr" || fail "$*: $(cat "$work/stderr")"
}

edit_unseen() { # FILE TEXT
    touch -r "$1" reference
    echo "$2" >"$1"
    touch -r reference "$1"
}

found 1 --arcs 4
mkdir in
echo one >in/vault
syncs "a first copy" '.stored == 1' in data/
syncs "and its way back" '.fetched == 1' --back out data/
edit_unseen in/vault two
syncs "an edit that keeps size and time is stored" '.stored == 1' in data/
syncs "and fetched" '.fetched == 1' --back out data/
edit_unseen out/vault own
syncs "--update keeps such an edit in the target" '.fetched == 0 and .newer == 1' --update --back out data/
syncs "a run without it repairs the target" '.fetched == 1' --back out data/
expect 0 "the trees are equal" diff -r in out

mkdir linked
for i in 1 2 3 4 5; do echo "good $i" >"linked/$i"; done
must sync linked snapshots/
cp -al linked daily.0
syncs "new links are no edits" '.stored == 0' linked snapshots/
edit_unseen linked/1 'edit 1'
cp -al linked daily.1
syncs "and hide none" '.stored == 1' linked snapshots/
edit_unseen linked/1 'EDIT 1'
rm -r daily.0
syncs "nor does the removal of a snapshot" '.stored == 1' linked snapshots/
must sync --back copies snapshots/
edit_unseen copies/4 'rot! 4'
cp -al copies weekly.0
syncs "nor a snapshot of a target" '.fetched == 1' --back copies snapshots/
edit_unseen linked/5 'edit 5'
must sync linked snapshots/
cp -al copies weekly.1
syncs "which --update takes for no edit" '.fetched == 1' --back --update copies snapshots/
edit_unseen linked/2 'edit 2'
edit_unseen linked/3 'edit 3'
SHELL=/bin/sh script -qec "'$SHOAL' sync -d 1 linked snapshots/" /dev/null </dev/null >terminal
expect 0 "a terminal names each later edit of a linked file" [ "$(grep -c 'linked/[23] differs from its copy' terminal)" -eq 2 ]

edit_unseen linked/4 'edit 4'
cp -al linked daily.2
"$SHOAL" sync -d 1 --watch linked snapshots/ >mirror.log 2>&1 &
echo $! >mirror.pid
pids="$pids $!"
wait_for 90 "a mirror finds such an edit too" same 1 snapshots/4 linked/4
stop_node mirror

mkdir music
for i in 1 2 3 4; do echo "song $i" >"music/$i"; done
ln music/1 music/favorite
must sync music music/
edit_unseen music/1 'tags 1'
must sync music music/
must get music/1 fetched
expect 0 "an edit of the only file with two names is stored" cmp music/1 fetched

for i in 1 2 3 4; do echo "monday $i" | must put - "days/monday/part-$i"; done
syncs "objects without a mode" '.fetched == 4' --back days days/
must sync --back held days/
must rm -r --now days/monday/
for i in 1 2 3; do echo "friday $i" | must put - "days/friday/part-$i"; done
syncs "other content of that size and name is no move" '.removed == 0' --back --delete --max-delete 0 days days/
expect 1 "and a hold keeps it" shoal 1 sync --back --delete --hold held days/
rm -r days/monday
must mv -r days/friday/ days/saturday/
syncs "equal content is a move" '.removed == 3' --back --delete --max-delete 0 days days/

must compose days/whole days/saturday/part-1 days/saturday/part-2
syncs "a composed file" '.fetched == 1' --back days days/
chmod "$(stat -c %a days/whole)" days/whole
syncs "is not fetched again for a new ctime" '.fetched == 0' --back days days/
mkdir days/later
must mv days/whole days/later/whole
syncs "and can move" '.removed == 1' --back --delete --max-delete 0 days days/

mv in/vault vault
echo junk >in/.DS_Store
refused 1 'has no files' "a source with only .DS_Store is empty" shoal 1 sync --delete in data/

before=$(find "$XDG_STATE_HOME" -type f | wc -l)
for i in 1 2 3; do
    must sync --back "temporary-$i" data/
    rm -r "temporary-$i"
done
[ "$(find "$XDG_STATE_HOME" -type f | wc -l)" -eq $((before + 1)) ] || fail "temporary targets leave their state behind"
for i in 1 2 3; do
    mkdir "source-$i"
    echo "$i" >"source-$i/file"
    must sync "source-$i" uploads/
    rm -r "source-$i"
done
[ "$(find "$XDG_STATE_HOME" -type f | wc -l)" -eq $((before + 1)) ] || fail "temporary sources leave their state behind"
ok "only the state of the last temporary directory stays"

count_bases() {
    find "$XDG_STATE_HOME" -name '*.base' "$@" | wc -l
}

export XDG_STATE_HOME="$work/dated"
mkdir source
for i in $(seq 100); do echo "text $i" >"source/$i"; done
must sync source weekly/
must sync source held/
mkdir away
mv source/[1-7]? away
expect 1 "a hold begins" shoal 1 sync --delete source held/
mv away/* source
for night in $(seq 12); do must sync source "nightly/$night/"; done
expect 0 "a source keeps its newest bases, and those with holds" [ "$(count_bases)" -eq 9 ]
edit_unseen source/1 'TEXT 1'
syncs "a target without its base still gets a hidden edit" '.stored == 1' source weekly/
for night in $(seq 13 22); do must sync source "nightly/$night/"; done
expect 0 "a target that has returned keeps its base" [ "$(count_bases)" -eq 10 ]
rm source/10
expect 1 "the hold has lasted" shoal 1 sync --delete source held/

export XDG_STATE_HOME="$work/dated-back"
for night in $(seq 12); do must sync --back "night-$night" weekly/; done
expect 0 "of older directories, only the swarm's history stays" [ "$(count_bases -size +2) $(count_bases)" = '8 12' ]
edit_unseen night-1/2 'TEXT 2'
syncs "such a directory is compared by content" '.fetched == 1' --back night-1 weekly/

mkdir home
echo text >home/letter
export XDG_STATE_HOME="$work/home/.local/state"
syncs "a home directory, which gets the base" '.stored == 1' home home/
expect 0 "passes its check" shoal 1 check home home/
syncs "and is unchanged in the next run" '.stored == 0' home home/
rm home/letter
refused 1 'has no files' "a source with only a base is empty" shoal 1 sync --delete home home/
