#!/bin/sh
# Keys, counters, watches and locks, asked of every node, while nodes are killed: no update is lost or done twice, a watch
# tells all, and a lock is held by one.
. "$(dirname "$0")/lib.sh"

ADDERS=8
ADDS=40
LOCKERS=6
TURNS=5
FENCES=${FENCES:-6}
ABREAST=20 # rounds of them at once

swarm 3 --arcs 64
cd "$work" || exit 1

# --- keys -----------------------------------------------------------------------------------------------------------

shoal 1 kv put app/settings colour blue
[ "$(shoal 2 kv get app/settings colour)" = blue ] || fail "what one node stored another does not know"
revision=$(shoal 3 kv get --json app/settings colour | jq .revision)
refused 4 "already exists" "a key that is there" shoal 3 kv put app/settings colour red --if-absent
shoal 3 kv put app/settings colour green --if-revision "$revision" || fail "a key that nobody changed is refused"
refused 4 "changed since" "a key that was changed" shoal 1 kv put app/settings colour red --if-revision "$revision"
[ "$(shoal 1 kv get app/settings colour --at "$revision")" = blue ] || fail "what was there before is forgotten"
refused 3 "no such key" "a key that is not there" shoal 1 kv get app/settings size
refused 3 "no such space" "a space that is not there" shoal 1 kv get app/nothing size
for key in a/1 a/2 b; do echo "$key" | shoal 2 kv put app/settings $key; done
[ "$(shoal 3 kv ls app/settings a/ | tr '\n' ' ')" = "a/1 a/2 " ] || fail "a listing: $(shoal 3 kv ls app/settings a/)"
[ "$(shoal 1 kv rm --json --prefix app/settings a/ | jq .removed)" = 2 ] || fail "two keys are not removed at once"
refused 1 "32 KiB" "a value that is too large" sh -c "head -c 32769 /dev/zero | '$SHOAL' kv put -d '$work/1' app/settings big"
refused 2 "invalid space name" "a name that is none" shoal 1 kv get /app colour
shoal 1 kv put app/settings gone v && revision=$(shoal 1 kv get --json app/settings gone | jq .revision) &&
    shoal 2 kv rm app/settings gone --prefix --if-revision "$revision" || fail "keys are not removed on a condition"
lease=$(shoal 1 kv put app/settings here v --lease 2s) && shoal 2 kv put app/settings there v --lease "$lease" &&
    shoal 3 kv renew app/settings "$lease" || fail "a key is not put with a lease"
sleep 1.5 && shoal 1 kv renew app/settings "$lease" && sleep 1.5 && shoal 2 kv get app/settings here >/dev/null &&
    shoal 2 kv get app/settings there >/dev/null || fail "a key goes though its lease is renewed"
ended() {
    run shoal 3 kv get app/settings here
    [ "$status" -eq 3 ] && run shoal 3 kv get app/settings there && false
    [ "$status" -eq 3 ]
}
wait_for 10 "keys go with their lease" ended
refused 1 "lease has expired" "a lease that has ended" shoal 3 kv renew app/settings "$lease"
first=$(shoal 1 kv put --json app/settings once 1 --id x) && shoal 3 kv put app/settings once 2 &&
    [ "$(shoal 2 kv put --json app/settings once 1 --id x)" = "$first" ] && [ "$(shoal 3 kv get app/settings once)" = 2 ] ||
    fail "what is asked for again is done again"
shoal 2 kv put app/settings other 3 --id x && [ "$(shoal 1 kv get app/settings other)" = 3 ] ||
    fail "another change with the same id is not made"
refused 2 "only to 'put'" "a lease of nothing" shoal 1 kv rm app/settings once --lease 5s
refused 2 "at most 96" "a queue with a long name" shoal 1 queue push "$(printf '%095d' 0)" lost
refused 1 "standard input" "a value that cannot be read" sh -c "'$SHOAL' queue -d '$work/1' push jobs <'$work'"
refused 1 "does not exist yet" "a revision of the future" shoal 1 kv get app/settings colour --at 99999999
refused 1 "40000 bytes, and the limit is 32768" "a long value" shoal 1 kv put app/settings big "$(printf '%040000d' 0)"
shoal 2 kv get --json --stale app/settings colour 2>age >/dev/null && [ "$(jq -r '.age_ms | type' age)" = number ] ||
    fail "a stale read has no age: $(cat age)"
ok "keys are the same at every node, and change only as they are asked to"

for key in a ab b; do shoal 1 kv put app/watched $key v; done
shoal 1 kv put app/watched c v --lease 1h >/dev/null
refused 4 "has a lease" "a space with a lease" shoal 2 space rm --all app/watched
counted() {
    [ "$(shoal 1 space stat --json app/watched | jq -c '[.leases, .late_ends, .watchers]')" = "[1,0,1]" ]
}
watch_lists() { # KEYS ARGUMENT...
    keys=$1
    shift
    : >listing
    "$SHOAL" kv watch -d 1 app/watched "$@" >listing &
    watcher=$!
    wait_for 10 "a watch lists its keys" grep -q '"listed":true,"as_of_ms":[0-9]' listing
    wait_for 10 "leases and watchers are counted" counted
    signal TERM $watcher
    wait $watcher 2>/dev/null
    [ "$(jq -r '.reset // .key // empty' listing | xargs)" = "true $keys" ] || fail "a watch of $*: $(cat listing)"
}
watch_lists "a ab b c"
watch_lists "a" a
watch_lists "a ab" a --prefix
watch_lists "ab b" ab --before c
ok "a space with a lease keeps its keys, and a watch is of a key, a prefix or a range"

# --- counters, while nodes are killed -------------------------------------------------------------------------------

add() { # ADDER: whatever nobody answers is asked again, of the next node, under the same id
    i=0 asked=0
    while [ $i -lt $ADDS ]; do
        i=$((i + 1))
        while asked=$((asked + 1)); do
            shoal $((1 + asked % 3)) counter add hits --id "$1/$i" >/dev/null 2>>"adds.$1"
            case $? in
            0) break ;;
            5 | 8) sleep 0.05 ;;
            *) fail "counter add: $(tail -n 1 "adds.$1")" ;;
            esac
        done
    done
    echo $((asked - ADDS)) >"added.$1"
}

"$SHOAL" kv watch -d 3 counter/hits >changes &
watcher=$!
adders=
for adder in $(seq $ADDERS); do
    add "$adder" &
    adders="$adders $!"
done
for victim in 1 2 1; do
    sleep 0.3
    kill_nodes $victim
    sleep 0.3
    start $victim
done
# shellcheck disable=SC2086 # a list
wait $adders
again=$(cat added.* | awk '{ n += $1 } END { print n }')
await_healthy 3 3
hits=$(shoal 1 counter get hits)
[ "$hits" -eq $((ADDERS * ADDS)) ] || fail "$((ADDERS * ADDS)) were counted, some of them again; the counter says $hits"
ok "$ADDERS at once count to $hits while nodes are killed, though they asked $again times again"

told() { # the last value has come
    [ "$(jq -r 'select(.key) | .value' changes 2>/dev/null | tail -n 1)" = "$hits" ]
}
wait_for 20 "the last change comes to a watch" told
signal TERM $watcher
wait $watcher 2>/dev/null
jq -r 'select(.key) | .value' changes >values
first=$(head -n 1 values)
seq "$first" "$hits" | cmp -s - values || fail "a watch left something out, or told it twice: $(diff values changes | head -n 3)"
ok "a watch told every change once, in order"

# --- a lock ---------------------------------------------------------------------------------------------------------

echo 0 >shared
turns() { # LOCKER
    turn=0
    while [ $turn -lt $TURNS ]; do
        turn=$((turn + 1))
        shoal $(($1 % 3 + 1)) lock --ttl 10s shared -- sh -c 'n=$(cat shared); sleep 0.02; echo $((n + 1)) >shared; echo $SHOAL_FENCE >>tokens' ||
            fail "locker $1 ends with $?"
    done
}
lockers=
for locker in $(seq $LOCKERS); do
    turns "$locker" &
    lockers="$lockers $!"
done
# shellcheck disable=SC2086 # a list
wait $lockers
[ "$(cat shared)" = $((LOCKERS * TURNS)) ] || fail "two held the lock at once: $(cat shared) of $((LOCKERS * TURNS))"
sort -nu tokens | cmp -s - tokens || fail "a token did not rise"
ok "$LOCKERS take turns at a lock"

shoal 3 lock --ttl 4s held -- sleep 6 &
holder=$!
for victim in 1 2; do
    sleep 0.5
    kill_nodes $victim
    sleep 0.5
    start $victim
done
wait $holder || fail "a command under a lock ended with $? as nodes were killed"
ok "a lock outlives the nodes that keep it"

# The command has a child of its own; both are gone before the next one has the lock.
"$SHOAL" lock -d 1 --ttl 2s held -- sh -c 'trap "" TERM; while date +%s%N >>beats; do sleep 0.02; done & wait' 2>lost &
holder=$!
wait_for 10 "the first has the lock" test -s beats
signal STOP $holder
shoal 2 lock held -- sh -c 'date +%s%N >next'
sleep 0.3
[ "$(tail -n 1 beats)" -lt "$(cat next)" ] || fail "a command goes on while another has its lock"
signal CONT $holder
wait $holder
[ $? -eq 76 ] && grep -q "was lost before" lost || fail "who lost a lock hears: $(cat lost)"
ok "whoever stands still loses the lock, and his command ends before"

rm beats
"$SHOAL" lock -d 1 --ttl 24h held -- sh -c 'trap "" TERM; while date >beats; do sleep 0.02; done' &
holder=$!
wait_for 10 "somebody has the lock" test -s beats
signal KILL "$holder"
wait "$holder" 2>/dev/null
wait_for 10 "the command of a killed one ends" sh -c 'rm -f beats; sleep 0.2; [ ! -e beats ]'
line=$(printf 'typed\n' | script -qec "'$SHOAL' lock -d '$work/1' typed -- sh -c 'read -r line; echo got \$line'" /dev/null)
case $line in
*"got typed"*) ;;
*) fail "a command under a lock cannot read the terminal: $line" ;;
esac
ok "a command under a lock has the terminal, and does not outlive who began it"

# --- transactions, queues, barriers ---------------------------------------------------------------------------------

move='{"space": "bank/accounts", "if": [{"key": "from", "version": 1}], "then": [{"add": "from", "by": -30, "least": 0}, {"add": "to", "by": 30}],
    "else": [{"get": "", "prefix": true}]}'
echo '{"space": "bank/accounts", "then": [{"add": "from", "by": 50}]}' | shoal 1 txn >/dev/null || fail "a transaction"
[ "$(echo "$move" | shoal 2 txn | jq -c '[.held, .changes, .rows[].value]')" = '[true,2,"20","30"]' ] ||
    fail "two numbers do not change together"
echo "$move" | shoal 3 txn >txn
[ $? -eq 4 ] && [ "$(jq -c '[.held, .rows[].key]' txn)" = '[false,"from","to"]' ] || fail "a comparison: $(cat txn)"
refused 4 "out of bounds" "a number below its least" sh -c \
    "echo '{\"space\": \"bank/accounts\", \"then\": [{\"add\": \"to\"}, {\"add\": \"from\", \"by\": -30, \"least\": 0}]}' | '$SHOAL' txn -d '$work/1'"
[ "$(shoal 1 kv get bank/accounts to)" = 30 ] || fail "half of a transaction was done"
refused 1 '"lest" is not a valid member' "a condition that is misspelt" sh -c \
    "echo '{\"space\": \"bank/accounts\", \"then\": [{\"add\": \"to\", \"lest\": 0}]}' | '$SHOAL' txn -d '$work/1'"
refused 1 "quote numbers" "a number where a text is due" sh -c \
    "echo '{\"space\": \"bank/accounts\", \"then\": [{\"put\": \"to\", \"value\": 100}]}' | '$SHOAL' txn -d '$work/1'"
ok "what belongs together changes together"

for i in $(seq 20); do shoal $((i % 3 + 1)) queue push jobs "job $i"; done
poppers=
for popper in 1 2 3 4; do
    (while shoal $((popper % 3 + 1)) queue pop jobs 2>/dev/null; do echo; done >"popped.$popper") &
    poppers="$poppers $!"
done
# shellcheck disable=SC2086 # a list
wait $poppers
[ "$(cat popped.* | grep -c job)" = 20 ] && [ "$(cat popped.* | grep job | sort -u | wc -l)" = 20 ] ||
    fail "20 jobs were handed out as: $(cat popped.*)"
ok "a queue hands out each value once"

# What was taken and not done is handed out again: of one that fails now and then, and of one that is killed.
for i in $(seq 12); do shoal $((i % 3 + 1)) queue push work "work $i"; done
"$SHOAL" queue -d 1 pop work --ttl 2s -- sh -c 'cat >first; sleep 60' &
holder=$!
wait_for 10 "the first one is worked on" test -s first
[ "$(shoal 2 queue pop work)" = "work 2" ] || fail "what somebody works on is handed out, or not the next one"
signal KILL "$holder"
wait "$holder" 2>/dev/null
workers=
: >done.log
for worker in 1 2 3; do
    (while [ "$(wc -l <done.log)" -lt 11 ]; do
        shoal $worker queue pop work --tries 1000 -- sh -c 'read -r work; sleep 0.02
            [ $(($(date +%N | cut -c 7) % 3)) -gt 0 ] && echo "$work" >>done.log'
    done) 2>/dev/null &
    workers="$workers $!"
done
# shellcheck disable=SC2086 # a list
wait $workers
[ "$(sort -u done.log | wc -l)" = 11 ] && [ "$(wc -l <done.log)" = 11 ] && grep -qx "work 1" done.log ||
    fail "11 pieces of work were done as: $(cat done.log)"
shoal 1 queue push work poison
for try in 1 2 3; do
    expect 7 "work that fails" shoal $try queue pop work --tries 3 -- sh -c "[ \$SHOAL_TRY = $try ] && exit 7"
done
expect 75 "nothing is left to do" shoal 1 queue pop work -- true
[ "$(shoal 2 queue pop --failed work)" = poison ] || fail "what nobody can do is not put aside"
# The smallest size that a space may have.
shoal 1 queue push narrow first && shoal 1 space set queue/narrow size=20KiB || fail "a queue has no size"
while shoal 2 queue push narrow x 2>full; do :; done
grep -q "the space is full" full || fail "a full queue says: $(cat full)"
shoal 3 queue pop narrow -- grep -qx first || fail "a full queue cannot be worked on"
ok "work that was not done is handed out again, and put aside when nobody can do it; a full queue can be emptied"

# Who does not wait any more is not counted; and there is one number for all.
expect 75 "a barrier that others do not come to" shoal 1 barrier --parties 3 --wait 0s start
refused 77 "set to 3, not 2" "another number of parties" shoal 2 barrier --parties 2 start
arrivals=
for party in 1 2 3; do
    (shoal $party barrier --parties 3 start && date +%s%N >"passed.$party") &
    arrivals="$arrivals $!"
    [ $party -eq 3 ] || sleep 0.2
    [ $party -eq 3 ] || ! ls passed.* >/dev/null 2>&1 || fail "a barrier lets $party of 3 pass"
done
# shellcheck disable=SC2086 # a list
wait $arrivals
[ "$(ls passed.* | wc -l)" = 3 ] || fail "a barrier lets nobody pass"
shoal 1 space ls | grep -q " barrier/start$" || fail "spaces are not listed: $(shoal 1 space ls)"
refused 4 "still has keys" "a space with keys" shoal 1 space rm bank/accounts
shoal 2 space rm --all bank/accounts || fail "a space is not removed"
wait_for 10 "the removal reaches node 3" sh -c '! "$0" space ls -d 3 | grep -q bank/accounts' "$SHOAL"
refused 3 "no such space" "a removed space" shoal 3 space stat bank/accounts
ok "a barrier, and a space that goes"

limits() {
    shoal 1 space stat --json kept | jq -c '[.size_max, .history_ms_max, .history_changes_max, .history_size_max, .changes]'
}
has_limits() {
    [ "$(limits)" = "$1" ]
}
expect 0 "history settings" shoal 1 space set kept history-age=Forever history-changes=2 'history-size=1 MiB' size=1KiB
for value in 1 2 3; do
    expect 0 "a put" shoal 1 kv put kept k "$value"
done
wait_for 10 "the history is trimmed to its limits" has_limits '[1024,null,2,1048576,2]'
shoal 1 space stat kept | grep -q '^history   age forever, changes 2, size 1' || fail "stat says: $(shoal 1 space stat kept)"
refused 1 "a time above 0" "an age without a unit" shoal 1 space set kept history-age=5
refused 1 "expected a setting" "an unknown setting" shoal 1 space set kept history=5
revision=$(shoal 1 kv get --json kept k | jq .revision)
refused 1 "does not exist yet" "a future revision" shoal 1 space compact kept $((revision + 1))
expect 0 "a compaction" shoal 2 space compact kept
expect 0 "a compaction without history" shoal 2 space compact kept
wait_for 10 "the history is dropped" has_limits '[1024,null,2,1048576,0]'
refused 1 "already begins" "a second compaction" shoal 1 space compact kept "$revision"
[ "$(shoal 3 kv get --at "$revision" kept k)" = 3 ] || fail "the oldest revision cannot be read"
ok "history settings and compaction"

# --- fences ---------------------------------------------------------------------------------------------------------

is_late() { # N COMMAND [ARGUMENT...]: with the token $old it is refused
    ! echo old | shoal "$@" --fence "fenced$round:$old" 2>"err.$round" &&
        grep -q "fencing token is stale" "err.$round" || fail "round $round: a late $2: $(cat "err.$round")"
}

# The holder is stopped beyond its lease, between two puts. The writer runs outside its command, or it would be
# killed in time and the fence would not be tried. It goes on when the successor has read, and is refused.
fence_round() { # ROUND
    round=$1 first=$(($1 % 3 + 1)) next=$((($1 + 1) % 3 + 1)) ledger=ledger$1
    "$SHOAL" lock -d $first --ttl 3s --guard "$ledger" "fenced$round" -- sh -c 'echo "$SHOAL_FENCE" >"$0"; sleep 600' "token.$round" 2>/dev/null &
    holder=$!
    wait_for 30 "round $round: the first one has the lock" test -s "token.$round"
    SHOAL_LOCK=fenced$round SHOAL_FENCE=$(cat "token.$round") sh holder.sh $first "$round" &
    writer=$!
    trap 'kill -KILL $holder $writer' EXIT
    wait_for 30 "round $round: the first one has written" test -s "holds.$round"
    read -r old writer <"holds.$round"
    kill -STOP $holder
    new=$(shoal $next lock acquire --ttl 10m --wait 1m --guard "$ledger" "fenced$round") || fail "round $round: no successor"
    [ "$(shoal $next cat "$ledger")" = first ] || fail "round $round: the successor reads something else"
    kill -CONT $holder "$writer"
    trap - EXIT
    wait $holder
    [ $? -eq 76 ] || fail "round $round: the first one does not hear that the lock was lost"
    wait_for 30 "round $round: the first one is refused" grep -qs "fencing token is stale" "late.$round"
    echo new | shoal $next put --fence "fenced$round:$new" - "$ledger" || fail "round $round: who has the lock is refused"
    is_late $first put - "$ledger"
    is_late $first rm "$ledger"
    is_late $first mv "$ledger" "moved$round"
    [ "$(shoal 3 cat "$ledger")" = new ] || fail "round $round: the file is not what its owner wrote"
    echo "$old $new" >"fenced.$round"
}
cat >holder.sh <<'END'
echo first | "$SHOAL" put -d "$1" --fence "$SHOAL_LOCK:$SHOAL_FENCE" - "ledger$2" || exit
echo "$SHOAL_FENCE $$" >"holds.$2"
kill -STOP $$
echo old | "$SHOAL" put -d "$1" --fence "$SHOAL_LOCK:$SHOAL_FENCE" - "ledger$2" 2>"late.$2"
END
rounds=
for round in $(seq "$FENCES"); do
    fence_round "$round" &
    rounds="$rounds $!"
    [ $((round % ABREAST)) -eq 0 ] || [ "$round" -eq "$FENCES" ] || continue
    for pid in $rounds; do
        wait "$pid" || fail "a round with a stopped holder"
    done
    rounds=
done
read -r old new <fenced.1
shoal 1 mv --fence "fenced1:$new" ledger1 ledger || fail "who has the lock cannot move the file"
refused 1 "guarded by a lock" "a writer without a lock" sh -c "echo nobody | '$SHOAL' put -d '$work/2' - ledger"
shoal 1 rm --fence "fenced1:$new" ledger
echo late | shoal 2 put --fence "fenced1:$old" - ledger 2>err && fail "a name forgets its lock when it is removed"
echo free | shoal 3 put --fence none - ledger && echo again | shoal 1 put - ledger || fail "a name is guarded for ever"
ok "$FENCES rounds: who comes with an old token changes nothing"

refused 75 "held by another client" "a lock that does not come in time" sh -c \
    "'$SHOAL' lock -d '$work/1' busy -- sleep 1 & sleep 0.3; '$SHOAL' lock -d '$work/2' --wait 0s busy -- true"
expect 3 "a command under a lock" shoal 1 lock busy -- sh -c 'exit 3'
[ "$(shoal 2 lock --json busy)" = '[]' ] || fail "somebody stands there still: $(shoal 2 lock busy)"
ok "exit codes"
