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

edit_container() { # TEXT
    touch -r linked/container reference
    echo "$1" | dd of=linked/container conv=notrunc status=none
    touch -r reference linked/container
}

mkdir linked
for i in 1 2 3 4 5; do echo "good $i" >"linked/$i"; done
random_file linked/container 262144
must sync linked snapshots/
cp -al linked daily.0
edit_unseen linked/1 'rot! 1'
cp -al linked daily.1
syncs "new links are no edits" '.stored == 0' linked snapshots/
edit_container one
rm -r daily.0
cp -al linked daily.2
syncs "but they hide no edit of a container" '.stored == 1' linked snapshots/
cp -al linked daily.3
edit_container two
syncs "nor one after the snapshot" '.stored == 1' linked snapshots/
edit_container three
chmod 600 linked/container
cp -al linked daily.4
syncs "nor does a new mode" '.stored == 1' linked snapshots/
edit_container four
chmod -R u+w linked
syncs "or a chmod that changes no mode" '.stored == 1' linked snapshots/
must get snapshots/container fetched
expect 0 "the copy has the last edit" cmp linked/container fetched
edit_unseen linked/2 'edit 2'
edit_unseen linked/3 'edit 3'
SHELL=/bin/sh script -qec "'$SHOAL' sync -d 1 linked snapshots/" /dev/null </dev/null >terminal
expect 0 "a terminal names each later edit of a linked file" [ "$(grep -c 'linked/[23] differs from its copy' terminal)" -eq 2 ]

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

mkdir home
echo text >home/letter
export XDG_STATE_HOME="$work/home/.local/state"
syncs "a home directory, which gets the base" '.stored == 1' home home/
expect 0 "passes its check" shoal 1 check home home/
syncs "and is unchanged in the next run" '.stored == 0' home home/
rm home/letter
refused 1 'has no files' "a source with only a base is empty" shoal 1 sync --delete home home/
