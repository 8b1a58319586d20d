#!/bin/sh
# Three real nodes of an earlier release are upgraded one at a time under load, with one rollback.
#
# A run takes one release: 361ed56, or one from 88d52cbb (0.3.0) to 41c013be (0.8.0). tests/sample.sh selects it, unless
# OLD_RELEASE names it or OLD_SHOAL is its program. The program is otherwise built from git history, and kept beside the new one.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
set -u
if [ -z "${OLD_RELEASE:-}${OLD_SHOAL:-}" ]; then
    for release in $(printf '%s\n' 361ed56 88d52cbb aa2a776a 163b185b 348af18c 216dff9a 41c013be | sh "$(dirname "$0")/../sample.sh" pick 1 releases); do
        OLD_RELEASE=$release sh "$0" || exit
    done
    exit 0
fi
. "$(dirname "$0")/lib.sh"

release=${OLD_RELEASE:-}
clients=9
new=$SHOAL
old=${OLD_SHOAL:-$TOOLS/shoal-$release}
if [ ! -x "$old" ]; then
    [ -z "${OLD_SHOAL:-}" ] || fail "OLD_SHOAL is not a program: $old"
    sh "$e2e/build_release.sh" "$release" "$old" || exit
fi
case $("$old" --version 2>&1) in
'shoal 0.8.0'*) protocol=14 refusal='protocol version|store format' ;;
'shoal 0.7.0'*) protocol=13 refusal='protocol version|store format' ;;
'shoal 0.6.0'*) protocol=12 refusal='protocol version|store format' ;;
'shoal 0.5.0'*) protocol=11 refusal='protocol version|store format' ;;
'shoal 0.4.0'*) protocol=10 refusal='protocol version|store format' ;;
'shoal 0.3.0'*) protocol=9 refusal='protocol version|store format' ;;
*) protocol=6 refusal='incompatible version|format' ;;
esac
ok "the old program is $old, with protocol $protocol"

shows() { # N FILTER
    [ "$("$new" upgrade -d "$work/$1" --json | jq -r "$2")" = true ]
}

# Each file has its own content, so that the program of node N writes its chunks. With protocol 9 it is also coded.
store() { # N NAME
    random_file "$work/$2" 3000000
    put "$1" "$work/$2" "files/$2" >/dev/null || fail "storing $2"
    [ "$protocol" -lt 9 ] || wait_for 120 "$2 is coded" are_coded "$1"
}

are_coded() { # N
    [ "$(shoal "$1" bucket --json --stored stat files | jq '.stored_size < 1.6 * .size')" = true ]
}

operations_beyond() { # COUNT
    [ "$(wc -l <"$work/history")" -gt "$1" ]
}

under_load() {
    running "$bench" || fail "bench has ended: $(cat "$work/bench.err")"
    wait_for 60 'more operations' operations_beyond $(($(wc -l <"$work/history") + 300))
}

# The bench of protocol 6 reconnects to the same node, which accepts and closes connections until it has exited. There,
# consecutive failures of one client count once. A client's number grows by $clients after a failure.
count_interruptions() {
    awk -F '[:,]' -v clients="$clients" -v protocol="$protocol" '
        { client = $2 % clients; fails = /"result":"(unknown|fail)"/ }
        fails && (protocol > 6 || !failing[client]) { count++ }
        { failing[client] = fails }
        END { print count + 0 }' "$work/history"
}

# A node that stops interrupts the operations that it is serving, at most one for each client. Those clients continue
# on another node. Nothing else may fail.
interrupted=0
expect_interrupted() { # MOST WHEN
    local before=$interrupted
    under_load
    interrupted=$(count_interruptions)
    [ $((interrupted - before)) -le "$1" ] || fail "$((interrupted - before)) operations failed $2"
}

restart() { # N PROGRAM
    expect_interrupted 0 'between restarts'
    wait_for 60 "node $1 may stop" "$new" ok-to-stop -d "$work/$1" "$1" >/dev/null 2>&1
    stop_node "$1"
    SHOAL=$2
    start "$1"
    await_healthy "$1" 3
    expect_interrupted "$clients" "while node $1 restarted"
}

SHOAL=$old
swarm 3 --arcs 16
await_healthy 1 3
[ "$protocol" -lt 9 ] || expect 0 'a coded bucket' shoal 1 bucket create files class=coded after=0
store 1 before
: >"$work/history"
# A shell starts background commands with SIGINT ignored.
env --default-signal=INT "$old" bench -d "$work/1" --node "$work/2" --node "$work/3" --clients "$clients" --keys 200 --seconds 900 --every 10ms \
    --timeout 30s --history "$work/history" --json mixed >"$work/figures" 2>"$work/bench.err" &
bench=$!
pids="$pids $bench"
under_load
[ "$protocol" -gt 6 ] || refused 5 'restart the node' 'upgrade explains that its node is old' "$new" upgrade -d "$work/1"

restart 1 "$new"
shows 1 ".active == $protocol and .state == \"waiting\" and [.nodes[].newest > $protocol] == [true, false, false]" ||
    fail 'upgrade does not show the mixed versions'
refused 4 'upgrade nodes 2, 3' 'finalize names the old nodes' shoal 1 upgrade finalize
expect 0 'hold' shoal 1 upgrade hold
restart 2 "$new"
restart 3 "$new"
shows 3 ".active == $protocol and .state == \"held\"" || fail 'the hold has not reached the last node'
store 3 during

restart 2 "$old"
must_be_same 2 files/during "$work/during"
ok 'node 2 is rolled back, and serves a file that the new program stored'
join 4 1
# Node 1 takes the request, because an old node may leave before it responds to its own drain.
expect 0 'an old program joins through a new node' "$old" drain -d "$work/1" 4
wait_for 60 'node 4 leaves' gone "$(pid_of 4)"
SHOAL=$new
join 5 2
expect 0 'a new program joins through an old node' shoal 5 drain
wait_for 60 'node 5 leaves' gone "$(pid_of 5)"
restart 2 "$new"

expect 0 'resume' shoal 2 upgrade resume
for n in 1 2 3; do
    wait_for 60 "automatic finalization on node $n" shows "$n" ".active > $protocol and .state == \"current\""
done
expect_interrupted 0 'during finalization'
ok 'the swarm finalizes by itself'
store 1 after

stop_node 3
for name in before during after; do
    must_be_same 2 "files/$name" "$work/$name"
done
ok 'two nodes serve the files of all stages'
refused 1 "$refusal" 'the old program is refused on an upgraded directory' \
    "$old" node -d "$work/3" --listen 127.0.0.1:0
cp -a --sparse=always "$work/3" "$work/7"
for file in "$work"/7/log/*; do
    [ ! -s "$file" ] || tr '\0' x </dev/zero | dd of="$file" bs=4096 count=16 iflag=fullblock conv=notrunc status=none
done
refused 1 "$refusal" 'also when the journal is corrupt' \
    timeout 20 "$old" node -d "$work/7" --listen 127.0.0.1:0
refused 1 "$refusal" 'the old program cannot join' \
    "$old" node -d "$work/6" --listen 127.0.0.1:0 --join "$(shoal 1 invite 2>/dev/null)"
start 3
await_healthy 3 3
expect_interrupted "$clients" 'while node 3 was stopped'
must_be_same 3 files/before "$work/before"

signal INT "$bench"
wait_for 60 'bench ends' gone "$bench"
ok "6 stops interrupted $interrupted operations"
expect 0 "the history of $(wc -l <"$work/history") operations is linearizable" "$TOOLS/check_history" "$work/history"

# --- the old program as a client of buckets that it may not know ------------------------------------------------------

is_refused() { # PHRASE WHAT COMMAND...
    local phrase=$1
    shift
    expect 1 "$@"
    grep -q "$phrase" "$work/stderr" || fail "the refusal lacks '$phrase': $(cat "$work/stderr")"
}

[ "$protocol" -ge 9 ] || exit 0
cd "$work" || exit 1
export SHOAL_BUCKET_KEYS="$work/keys" SHOAL_DATA="$work/1"
mkdir tree
echo text >tree/file
expect 0 'a file system' "$new" bucket create shared layout=fs
expect 0 'the old client stores files in it' "$old" sync tree shared/s/
[ "$protocol" -gt 10 ] || is_refused 'upgrade it' 'but gets no history of it' "$old" sync --back --delete --at 1h tree shared/s/
[ "$protocol" -gt 9 ] || is_refused 'bucket shared; upgrade' 'and makes no backup' "$old" backup flat
expect 0 'an encrypted bucket' "$new" bucket create --encrypt private
expect 0 'with a file' "$new" sync tree private/
if [ "$protocol" -eq 9 ]; then
    is_refused 'is encrypted' 'the old client stores no file in it' "$old" put tree/file private/s/file
    is_refused 'is encrypted' 'and no tree' "$old" sync tree private/s/
    is_refused 'is encrypted' 'and restores no ciphertext' "$old" sync --back --delete tree private/
    is_refused 'bucket private; upgrade' 'and makes no backup' "$old" backup keyless
else
    expect 0 'the old client stores a file in it' "$old" put tree/file private/file
    expect 0 'and restores it' "$old" sync --back --delete tree private/
    expect 0 'and makes a backup' "$old" backup whole
fi
[ "$(cat tree/*)" = text ] || fail 'the local tree has changed'
