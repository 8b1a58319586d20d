#!/bin/sh
# Three nodes of the previous release are upgraded one at a time under load, with a hold and a rollback. Local and remote
# clients of both releases use every node at every stage.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/upgrade_lib.sh"
. "$e2e/mixed_clients_lib.sh"
need_previous
clients=9

# Each file has its own content, so that the program of node N writes its chunks and codes them.
store() { # N NAME
    random_file "$work/$2" 3000000
    put "$1" "$work/$2" "files/$2" >/dev/null || fail "storing $2"
    wait_for 120 "$2 is coded" are_coded "$1"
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

# A node that stops interrupts the operations that it is serving, at most one for each client. Those clients continue
# on another node. Nothing else may fail.
interrupted=0
expect_interrupted() { # MOST WHEN
    local before=$interrupted
    under_load
    interrupted=$(grep -cE '"result":"(unknown|fail)"' "$work/history")
    [ $((interrupted - before)) -le "$1" ] || fail "$((interrupted - before)) operations failed $2"
}

# Each release reads what the other has written, through another node.
use_clients() { # N
    local other=$(($1 % 3 + 1))
    exchange "$old" "-d$1" "$new" "-d$other"
    exchange "$new" "-d$1" "$old" "-d$other"
    exchange "$old" -sremote "$new" "-d$1"
    exchange "$new" -sremote "$old" "-d$1"
    ok "clients of both releases work after a restart of node $1"
}

restart() { # N PROGRAM
    expect_interrupted 0 'between restarts'
    wait_for 60 "node $1 may stop" "$new" ok-to-stop -d "$work/$1" "$1" >/dev/null 2>&1
    stop_node "$1"
    SHOAL=$2
    start "$1"
    await_healthy "$1" 3
    expect_interrupted "$clients" "while node $1 restarted"
    use_clients "$1"
}

SHOAL=$old
swarm 3 --arcs 16
await_healthy 1 3
expect 0 'a coded bucket' shoal 1 bucket create files class=coded after=0
store 1 before
prepare_clients 1
: >"$work/history"
# A shell starts background commands with SIGINT ignored.
env --default-signal=INT "$old" bench -d "$work/1" --node "$work/2" --node "$work/3" --clients "$clients" --keys 200 --seconds 900 --every 10ms \
    --timeout 30s --history "$work/history" --json mixed >"$work/figures" 2>"$work/bench.err" &
bench=$!
pids="$pids $bench"
under_load
use_clients 1

restart 1 "$new"
upgrade_shows 1 ".active == $previous_protocol and .state == \"waiting\" and [.nodes[].newest > $previous_protocol] == [true, false, false]" ||
    fail 'upgrade does not show the mixed versions'
refused 4 'upgrade nodes 2, 3' 'finalize names the old nodes' shoal 1 upgrade finalize
expect 0 'hold' shoal 1 upgrade hold
restart 2 "$new"
restart 3 "$new"
upgrade_shows 3 ".active == $previous_protocol and .state == \"held\"" || fail 'the hold has not reached the last node'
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
await_protocol "$newest_protocol" 1 2 3
expect_interrupted 0 'during finalization'
ok 'the swarm finalizes by itself'
store 1 after
use_clients 1

stop_node 3
for name in before during after; do
    must_be_same 2 "files/$name" "$work/$name"
done
ok 'two nodes serve the files of all stages'
refused 1 'protocol version|store format' 'the old program is refused on an upgraded directory' \
    "$old" node -d "$work/3" --listen 127.0.0.1:0
cp -a --sparse=always "$work/3" "$work/7"
for file in "$work"/7/log/*; do
    [ ! -s "$file" ] || tr '\0' x </dev/zero | dd of="$file" bs=4096 count=16 iflag=fullblock conv=notrunc status=none
done
refused 1 'protocol version|store format' 'also when the journal is corrupt' \
    timeout 20 "$old" node -d "$work/7" --listen 127.0.0.1:0
refused 1 'protocol version|store format' 'the old program cannot join' \
    "$old" node -d "$work/6" --listen 127.0.0.1:0 --join "$(shoal 1 invite 2>/dev/null)"
start 3
await_healthy 3 3
expect_interrupted "$clients" 'while node 3 was stopped'
must_be_same 3 files/before "$work/before"

signal INT "$bench"
wait_for 60 'bench ends' gone "$bench"
ok "6 stops interrupted $interrupted operations"
expect 0 "the history of $(wc -l <"$work/history") operations is linearizable" "$TOOLS/check_history" "$work/history"
expect 0 'the old client makes a backup' "$old" backup -d 1 backup
expect 0 'the new one continues it' "$new" backup -d 1 backup
expect 0 'and the old one verifies it' "$old" backup --verify backup
