#!/bin/sh
# Several spaces and files change together, or not at all: whoever began it, or decides it, is killed meanwhile. A file
# that moves has one name at any time.
. "$(dirname "$0")/lib.sh"

MOVES=${MOVES:-6}
TRADERS=4
TRADES=25

txn() { # N JSON: leaves $status and what it said
    echo "$2" | shoal "$1" txn >answer 2>why
    status=$?
}

swarm 3 --arcs 64
cd "$work" || exit 1

# --- what is asked for ----------------------------------------------------------------------------------------------

txn 1 '{"then": [{"space": "bank/a", "add": "n", "by": 100}, {"space": "bank/b", "add": "n", "by": 100}]}'
[ "$status" -eq 0 ] && [ "$(jq -c '[.held, (.spaces[] | .space, .rows[0].value)]' answer)" = '[true,"bank/a","100","bank/b","100"]' ] ||
    fail "two spaces do not change together: $(cat answer why)"
txn 2 '{"then": [{"space": "bank/a", "add": "n", "by": -300, "least": 0}, {"space": "bank/b", "add": "n", "by": 300}]}'
[ "$status" -eq 4 ] && [ "$(jq .held answer)" = false ] || fail "what one has not another one gets: $(cat answer why)"
[ "$(shoal 3 kv get bank/b n)" = 100 ] || fail "half of a transaction was done"
txn 3 '{"if": [{"space": "bank/a", "key": "n", "value": "100"}, {"file": "notes/a", "absent": true}],
    "then": [{"file": "notes/a", "text": "first"}, {"file": "notes/b", "text": "second"}]}'
[ "$status" -eq 0 ] && [ "$(shoal 1 get notes/b -)" = second ] || fail "files are not stored together: $(cat answer why)"
version=$(shoal 2 stat --json notes/a | jq -r .version)
txn 1 "{\"if\": [{\"file\": \"notes/a\", \"version\": \"$version\"}], \"then\": [{\"file\": \"notes/a\", \"remove\": true},
    {\"file\": \"notes/b\", \"text\": \"third\"}, {\"space\": \"bank/a\", \"put\": \"done\", \"value\": \"yes\"}]}"
[ "$status" -eq 0 ] && [ "$(shoal 3 get notes/b -)$(shoal 3 kv get bank/a done)" = thirdyes ] ||
    fail "a file and a key do not change together: $(cat answer why)"
txn 2 "{\"if\": [{\"file\": \"notes/b\", \"version\": \"$version\"}], \"then\": [{\"file\": \"notes/c\", \"text\": \"\"}]}"
[ "$status" -eq 4 ] || fail "another version than the one that was asked for: $(cat answer why)"
refused 3 "no such file" "a file that is not there" sh -c \
    "echo '{\"then\": [{\"file\": \"notes/a\", \"remove\": true}, {\"file\": \"notes/c\", \"text\": \"\"}]}' | '$SHOAL' txn -d '$work/1'"
refused 1 "changes it twice" "a file that is changed twice" sh -c \
    "echo '{\"then\": [{\"file\": \"x\", \"remove\": true}, {\"file\": \"x\", \"text\": \"\"}]}' | '$SHOAL' txn -d '$work/1'"
refused 1 "has no \"space\"" "a key of no space" sh -c "echo '{\"then\": [{\"put\": \"x\", \"value\": \"\"}]}' | '$SHOAL' txn -d '$work/1'"
ok "spaces and files change together"

ends() { # STATUS WHAT MEMBERS: of a transaction in one space
    txn 1 "{\"space\": \"app/strict\", $3}"
    [ "$status" -eq "$1" ] || fail "$2: status $status: $(cut -c 1-200 answer why)"
}
lease=$(shoal 1 kv put app/strict a 1 --lease 1h)
ends 4 "a wrong value beside a right version" '"if": [{"key": "a", "version": 1, "value": "2"}]'
ends 0 "all that can be compared" '"if": [{"key": "a", "version": 1, "value": "1", "absent": false, "lease": "'"$lease"'"}]'
ends 4 "another lease" '"if": [{"key": "a", "lease": 0}]'
ends 1 "two operations in a step" '"then": [{"put": "b", "value": "", "remove": "a"}]'
ends 1 "a bound of a put" '"then": [{"put": "b", "value": "", "least": 0}]'
ends 1 "a space that is no text" '"then": [{"space": 7, "remove": "a"}]'
ends 1 "a file that is compared twice" '"if": [{"file": "x", "version": "'"$version"'"}, {"file": "x", "absent": true}]'
ends 1 "a file that is stored and removed" '"then": [{"file": "x", "text": "", "remove": true}]'
ends 1 "too many operations" "\"then\": $(jq -nc '[range(130) | {get: "a"}]')"
grep -q '130 operations.*128' why || fail "a refusal names no sizes: $(cat why)"
for key in b c d; do printf '%030000d' 0 | shoal 1 kv put app/strict $key; done
ends 0 "a range" '"then": [{"get": "b", "until": "d"}]'
[ "$(jq -c '[.more, .rows[].key]' answer)" = '[false,"b","c"]' ] || fail "a range has other keys"
ends 0 "a large read" '"then": [{"get": "", "prefix": true}]'
[ "$(jq .more answer)" = true ] && grep -q "omitted" why || fail "rows are left out without a word"
ok "nothing of a transaction is left out in silence"

# --- while nodes are killed -----------------------------------------------------------------------------------------

trade() { # TRADER: from one to the other and back; each ends within its time
    i=0
    while [ $i -lt $TRADES ]; do
        i=$((i + 1))
        echo "{\"then\": [{\"space\": \"bank/a\", \"add\": \"n\", \"by\": $((i - 10))}, {\"space\": \"bank/b\", \"add\": \"n\", \"by\": $((10 - i))}]}" |
            shoal 3 txn >/dev/null 2>>"trades.$1"
        case $? in
        0 | 5 | 8) ;;
        *) fail "a transaction: $(tail -n 1 "trades.$1")" ;;
        esac
    done
    echo done >"traded.$1"
}
for trader in $(seq $TRADERS); do
    trade "$trader" &
done
for node in 1 2 1 2; do
    sleep 0.5
    kill_nodes $node
    sleep 0.5
    start $node
done
wait_for 60 "all transactions come to an end" sh -c "[ \$(ls traded.* 2>/dev/null | wc -l) -eq $TRADERS ]"
txn 1 '{"then": [{"space": "bank/a", "get": "n"}, {"space": "bank/b", "get": "n"}]}'
[ "$(jq '[.spaces[].rows[0].value | tonumber] | add' answer)" = 200 ] || fail "something was lost, or made: $(cat answer why)"
ok "what one has less another one has more, whoever is killed"

# --- files that move ------------------------------------------------------------------------------------------------

answers() { # N NAME: the node says whether it is there, in $status
    run shoal "$1" stat "$2"
    [ "$status" -eq 0 ] || [ "$status" -eq 3 ]
}
at() { # N NAME
    wait_for 30 "an answer about $2" answers "$@"
    [ "$status" -eq 0 ]
}
leads() { # NAME: $victim leads its group. The nodes have joined in their order, so they have these numbers.
    victim=$(stat_json 1 "$1" '.leader // empty') && [ -n "$victim" ]
}
echo content >file
old=moves/0 moved=0
shoal 2 put file "$old" >/dev/null || fail "a file cannot be stored"
for i in $(seq "$MOVES"); do
    new=moves/$i
    while shoal 2 put file "$new" && [ "$(stat_json 2 "$new" .arc)" = "$(stat_json 2 "$old" .arc)" ]; do
        new=$new+
    done
    # In turn: the node of the mover, the leader of the old name, and that of the new name.
    case $((i % 3)) in
    0) victim=1 ;;
    1) wait_for 30 "a leader of $old" leads "$old" ;;
    2) wait_for 30 "a leader of $new" leads "$new" ;;
    esac
    shoal 2 rm "$new" >/dev/null || fail "a file cannot be removed"
    other=$((victim % 3 + 1))
    doomed=$(pid_of "$victim")
    after=$((i * 5 % 13))
    pause=0.0$(printf '%02d' $after)
    shoal $((i % 3 == 0 ? victim : other)) mv "$old" "$new" >/dev/null 2>&1 &
    mover=$!
    sleep "$pause"
    signal KILL "$doomed"
    wait "$doomed" 2>/dev/null
    wait "$mover"
    said=$?
    # The move of a dead node may be decided between two reads, so the old name is read before and after the new one.
    seen=
    for name in "$old" "$new" "$old"; do
        at $other "$name" && seen=${seen}y || seen=${seen}n
    done
    case $seen in
    yny) left=$old ;;
    nyn | yyn) left=$new ;;
    *) fail "a file that moved has both names or none, after $after ms: old, new and old again are there as '$seen'" ;;
    esac
    [ $said -ne 0 ] || [ "$left" = "$new" ] || fail "a move that was acknowledged is undone"
    [ "$left" = "$old" ] || moved=$((moved + 1))
    [ "$(shoal $((other % 3 + 1)) get "$left" -)" = content ] || fail "a file that moved has lost its content"
    old=$left
    start "$victim"
done
ok "a file that moves has one name, whoever is killed: $moved of $MOVES had the new one"
