#!/bin/sh
# The commands that are built on spaces, from every node: their JSON and exit codes,
# and who has a turn when.
. "$(dirname "$0")/lib.sh"

is() { # WANTED FILTER N COMMAND [ARGUMENT...]: what it prints with --json
    local wanted=$1 filter=$2
    shift 2
    got=$(shoal "$@" --json | jq -c "$filter")
    [ "$got" = "$wanted" ]
}

prints() {
    is "$@" || fail "$got, not: $*"
}

# stand NAME N COMMAND [ARGUMENT...]: in its turn it makes NAME.runs, and runs until that is removed. $! is its process.
stand() {
    local name=$1 node=$2
    shift 2
    "$SHOAL" "$@" -d "$node" -- sh -c ": >$name.runs; while [ -e $name.runs ]; do sleep 0.05; done" 2>"$name.said" &
    pids="$pids $!"
}

runs() { # NAME
    wait_for 20 "$1 has its turn" test -e "$1.runs"
}

line_is() { # HOLDS COMMAND NAME
    wait_for 20 "the line of $2 $3 is $1" is "$1" 'map(.holds)' 2 "$2" "$3"
}

swarm 3 --arcs 16
cd "$work" || exit 1

# --- from every node --------------------------------------------------------------------------------------------------

for n in 1 2 3; do
    prints 9007199254740992 .value $n counter set big 9007199254740992
    prints '"9007199254740993"' .value $n counter add big
    shoal $n counter set big -- -9223372036854775808
    prints '"-9223372036854775808"' .value $n counter get big
    echo '{"space": "app/a", "then": [{"put": "k", "value": "v"}]}' >txn.json
    prints true .held $n txn txn.json
    wait_for 10 "a stale read" is '"v"' .value $n kv get app/a k --stale
    prints 1 .keys $n space stat app/a

    prints true '.revision > 0' $n queue push jobs one
    receipt=$(shoal $n queue take jobs --json | jq .receipt)
    refused 3 "no value is available" "a value that is taken" shoal $n queue take jobs
    prints false .done $n queue nack jobs "$receipt"
    shoal $n queue take jobs >taken
    refused 4 "was used" "an old receipt" shoal $n queue ack jobs "$receipt"
    read -r receipt try <taken
    [ "$try $(tail -n 1 taken)" = "2 one" ] || fail "the second try: $(cat taken)"
    prints true .done $n queue ack jobs "$receipt"
    shoal $n queue push jobs two
    prints '"two"' .value $n queue pop jobs

    token=$(shoal $n lock acquire mine --json | jq .token)
    prints true .holds $n lock renew mine "$token"
    prints "[\"mine\",$token,true]" 'map(.name, .token, .holds)' $n lock ls
    prints false .holds $n lock release mine "$token"
    expect 9 "a semaphore passes the status on" shoal $n semaphore --limit 2 pool -- sh -c 'exit 9'
    expect 9 "an election passes the status on" shoal $n elect chief -- sh -c 'exit 9'
    expect 0 "a barrier for one" shoal $n barrier --parties 1 alone

    prints '"passing"' .state $n service register web "10.0.0.$n:80" --ttl 3s
    prints "\"10.0.0.$n:80\"" .address $n service resolve web
    prints '"gone"' .state $n service deregister web "10.0.0.$n:80"
done
head -c 100000 /dev/zero >large
refused 1 "100000 bytes.*32 KiB" "a large value" shoal 1 queue push jobs <large
refused 2 "205 bytes.*96" "a long name" shoal 1 lock "$(printf '%0200d' 0)"
refused 77 "no node|not running|start" "a lock without a node" shoal nowhere lock mine -- true

# --- who has a turn ---------------------------------------------------------------------------------------------------

stand a 1 semaphore --limit 2 pool && runs a
stand b 2 semaphore --limit 2 pool && runs b
stand c 3 semaphore --limit 2 pool && line_is '[true,true,false]' semaphore pool
stand d 1 semaphore --limit 2 pool && line_is '[true,true,false,false]' semaphore pool
[ ! -e c.runs ] || fail "three have a semaphore for two"
rm a.runs && runs c
[ ! -e d.runs ] || fail "one who leaves lets two in"
rm c.runs && runs d
rm b.runs d.runs
ok "a semaphore lets the next one in, whichever holder leaves"

stand e 1 lock --shared book && runs e
stand f 2 lock --shared book && runs f
stand g 3 lock book && line_is '[true,true,false]' lock book
stand h 1 lock --shared book && line_is '[true,true,false,false]' lock ls
rm f.runs && line_is '[true,false,false]' lock book
[ ! -e g.runs ] || fail "a writer runs beside a reader"
rm e.runs && runs g
[ ! -e h.runs ] || fail "a reader runs beside a writer"
rm g.runs && runs h
rm h.runs
ok "readers share a lock, and do not pass a writer"

stand i 1 lock --ttl 3s broken && runs i
shoal 2 kv rm --prefix lock/broken line/
wait_for 20 "a holder whose key was removed ends" gone $!
expect 76 "a lock that was taken away" wait $!

stand j 1 lock --node 2 --node 3 --ttl $((7 + patience))s spare && runs j
spared=$!
stand k 1 elect --as anna --ttl $((7 + patience))s --json chief && runs k
stand l 2 elect --as ben chief && line_is '[true,false]' elect chief
prints '["anna","ben"]' 'map(.who)' 3 elect chief
signal STOP "$(pid_of 1)"
wait_for 40 "the next candidate is elected" test -e l.runs
signal CONT "$(pid_of 1)"
wait_for 20 "the first one knows" grep -q '"lost"' k.said
[ "$(grep '^{' k.said | jq -r .state | tail -n 3 | xargs)" = "held unsure lost" ] || fail "a candidate says: $(cat k.said)"
rm j.runs l.runs
expect 0 "a holder whose node stands still asks another one" wait $spared

prints '[true,0]' '[.ops_per_second > 0, .errors]' 2 bench handover --clients 4 --keys 1 --seconds 2
ok "the benchmark hands a lock over"
