#!/bin/sh
# A two-way watcher runs its user's command when it begins or ceases to need attention, and keeps its status current.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
# shellcheck disable=SC2016 # the watcher's shell expands these
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/two_way_lib.sh"

mkdir small
mount -t tmpfs -o size=24m tmpfs small || skip 'no file system can be mounted'
at_end() {
    umount "$work/small"
}

b=small/b
export told="$work/told"
note='echo "[$SHOAL_SYNC_PROBLEMS] $SHOAL_SYNC_DIRECTORY $PWD $SHOAL_SYNC_MESSAGE" >>"$told"'

last_is() { # PROBLEMS
    tail -n 1 "$told" | grep -qF "[$1] $work/$b / b needs"
}

is_told() { # WHAT PROBLEMS
    wait_for 60 "$1" last_is "$2"
    ok "$1"
}

send() {
    must sync --two-way a
}

folder=docs/family/
found 1 --arcs 4
log_in_as ben
mkdir -p a/letters
for i in 1 2 3 4 5; do echo "text $i" >"a/letters/$i"; done
echo one >a/note
: >"$told"
must sync --two-way a "$folder"
expect 0 "a first run" "$SHOAL" sync -s ben --two-way $b "$folder"
refused 2 'requires --two-way and --watch' "a single run has no command" "$SHOAL" sync --two-way --notify true $b
background b "$SHOAL" sync --two-way --watch --notify "$note" $b
logs b 'whole tree'

echo other >'a/$(date) & x.conflict-laptop-0123abcd'
send
is_told "a conflict" conflict
holds "whose name the command does not get" [ -z "$(grep -F '$(date)' "$told")" ]
rm -r $b/letters
is_told "a hold beside it" 'hold conflict'
wait_for 60 "the operator sees both" has_machines 'any(.directory == "b" and .problems.hold == 5 and .problems.conflict == 1)'
echo two >a/note
send
wait_for 60 "other changes travel" grep -qx two $b/note
shows "a partial pass keeps the problems of other paths" $b '.problems.hold == 5'
rm a/*.conflict-*
send
is_told "the conflict is resolved on another machine" hold
wait_for 60 "a single run restores the files" "$SHOAL" sync --two-way --restore-held -q $b
is_told "which ends the hold" ''

random_file a/film 30000000
send
is_told "a file that does not fit" space
shows "is pending" $b '.pending_bytes == 30000000 and .examples[0].path == "film"'
rm a/film
send
is_told "until it is deleted" ''

seq 1000 >$b/log
wait_for 60 "a log is stored" shoal 1 stat "${folder}log"
exec 7>$b/log
echo short >&7
is_told "an open file that has shrunk" failure
wait_for 60 "its machine is not ok" has_machines 'any(.directory == "b" and .state == "1 file fails")'
echo other >$b/other
wait_for 60 "other files travel" shoal 1 stat "${folder}other"
shows "and it still waits" $b '.problems.failure == 1 and .examples[0].path == "log"'
exec 7>&-
is_told "until it is closed" ''
holds "it is then stored" [ "$(shoal 1 cat "${folder}log")" = short ]
wait_for 60 "its machine is ok again" has_machines 'any(.directory == "b" and .state == "ok")'

put 1 a/note "$folder$(printf '%0300d' 0)"
is_told "a file that keeps failing" failure
cat /dev/zero >small/filler 2>/dev/null
must rm "$folder$(printf '%0300d' 0)"
is_told "until it is removed" ''
shows "a full disk has a status too" $b '.needs_attention | not'
rm small/filler
expect 0 "each change was reported once" [ "$(wc -l <"$told")" -eq 10 ]

stop b

# ---- a long pass
random_file a/film 9000000
send
background b "$SHOAL" sync --two-way --watch --bwlimit 64KiB $b
wait_for 60 "a download is pending" has_status $b '.fetch_files == 1 and .pending_bytes == 9000000'
stop b
rm a/film
send

# ---- a command that hangs
background b "$SHOAL" sync --two-way --watch --notify 'sleep 600 & echo $! >"$told.pid"; wait' $b
echo other >$b/y.conflict-laptop-0123abcd
wait_for 60 "the command runs" test -s "$told.pid"
echo three >$b/note
wait_for 20 "the sync goes on" same 1 "${folder}note" $b/note
holds "beside the command" kill -0 "$(cat "$told.pid")"
stop b
wait_for 20 "which ends with the watcher" eval '! grep -qs "^State:.[RS]" "/proc/$(cat "$told.pid")/status"'
rm $b/y.conflict-*

# ---- a revoked login
background b "$SHOAL" sync --two-way --watch --notify "$note" $b
wait_for 60 "the deletion is stored" has_status $b '.remove_files == 0'
must client revoke ben
wait_for 60 "the watcher ends" gone "$(cat b.pid)"
holds "after it has reported that" last_is login
shows "the status has it" $b '.problems.login == 1'
reports=$(wc -l <"$told")
expect 1 "a restart fails too" "$SHOAL" sync --two-way --watch --notify "$note" $b
holds "and repeats nothing" [ "$(wc -l <"$told")" -eq "$reports" ]
"$SHOAL" logout ben >/dev/null 2>&1
shoal 1 invite --client --prefix "$folder" | "$SHOAL" login --as ben >/dev/null 2>&1 || fail "no new login"
background b "$SHOAL" sync --two-way --watch --notify "$note" $b
is_told "a new login ends the problem" ''
stop b
"$SHOAL" logout ben >/dev/null 2>&1
expect 1 "a watcher without its login ends at once" "$SHOAL" sync --two-way --watch --notify "$note" $b
holds "and reports that first" last_is error

# ---- a watcher that cannot start, and a command that fails at first
shoal 1 invite --client --prefix "$folder" | "$SHOAL" login --as ben >/dev/null 2>&1 || fail "no new login"
mv $b small/away
: >"$told"
for attempt in 1 2; do
    expect 1 "start $attempt without the directory" "$SHOAL" sync --two-way --watch --notify "$note" $b
done
holds "is reported once" [ "$(grep -c '^\[error\] .*cannot start' "$told")" -eq 1 ]
mv small/away $b
background b "$SHOAL" sync --two-way --watch --notify '[ -e "$told.ready" ] || { touch "$told.ready"; exit 1; }; '"$note" $b
is_told "its end is reported too, although the command has failed once" ''
stop b
