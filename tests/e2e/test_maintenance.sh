#!/bin/sh
# A node is away for longer than the others wait for one, and they were told before: it is not out, and nothing is wrong. When
# its maintenance is over it is missed as any other.
. "$(dirname "$0")/lib.sh"

GRACE_MS=5000

member() { # N MEMBER FIELD: as node N knows it
    status_json "$1" ".members[] | select(.node == $2) | .$3"
}

is_state() { # N MEMBER STATE
    [ "$(member "$1" "$2" state)" = "$3" ]
}

silent_for() { # N MEMBER MS
    [ "$(member "$1" "$2" silent_ms)" -gt "$3" ]
}

found 1 --arcs 16 --out-after 5s --name attic
join 2 1 --out-after 5s --name cellar
join 3 1 --out-after 5s --name barn
await_healthy 1 3

refused 2 'at most 24h' "a maintenance of two days" "$SHOAL" maintain -d "$work/1" barn --for 2d
refused 2 '--for TIME or --end' "one without a time" "$SHOAL" maintain -d "$work/1" barn
expect 0 "a node may be stopped" "$SHOAL" ok-to-stop -d "$work/1" barn
grep -q "shoal maintain 3 --for 1h" "$work/stdout" || fail "ok-to-stop does not say how to tell the others"
expect 0 "it is in maintenance" "$SHOAL" maintain -d "$work/1" barn --for 1h
[ "$(cat "$work/stdout")" = "node 3 is in maintenance for 60 min, and leads no groups" ] || fail "it says: $(cat "$work/stdout")"

kill_nodes 3
wait_for 40 "it is away for longer than others wait" silent_for 1 3 $((GRACE_MS * 8 / 5))
is_state 1 3 up || fail "node 3 is $(member 1 3 state) in its maintenance"
wait_for 10 "status says that all is well" says 1 0 '^ok$'
grep -qE '^note: node 3 is in maintenance, (59|60) min left' "$work/stdout" ||
    fail "status does not tell of the maintenance"
ok "status: $(sed -n 's/^note: //p' "$work/stdout" | head -n 1)"
random_file "$work/file" 100000
put 2 "$work/file" while/away || fail "cannot store while a node is in maintenance"

expect 0 "the maintenance is over" "$SHOAL" maintain -d "$work/2" barn --end
wait_for 10 "status says that a node is missing" says 1 7 '^degraded: .* because node 3 has been unreachable'
wait_for 40 "it is out" is_state 1 3 out
ok "it is missed from then on"
refused 1 'maintain: node 3 is out' "and too late for another" "$SHOAL" maintain -d "$work/2" barn --for 1h
start 3 --out-after 5s
wait_for 30 "it is up again" is_state 1 3 up
await_healthy 3 3
must_be_same 3 while/away "$work/file"
