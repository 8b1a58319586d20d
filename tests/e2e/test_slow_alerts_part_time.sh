#!/bin/sh
# A part-time node excuses its missing copies for seven days, whatever the server's restarts and its date.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/alerts_lib.sh"

server=1
rounds() {
    grep -c "^STATUS=node $server " "$work/systemd.log"
}
has_judged_since() { # ROUNDS
    [ "$(rounds)" -gt "$1" ]
}
# The server looks at its members, and saves their absences, before each verdict.
await_look() {
    before=$(rounds)
    pass_minutes 1
    wait_for 90 "the server judges the swarm" has_judged_since "$before"
}
pass_days() { # COUNT
    await_look
    pass_minutes $(($1 * 24 * 60))
    await_look # may have begun before
    await_look
}
lose() { # N
    kill_nodes "$1"
    wait_for 60 "node $1 is away" eval "shoal 1 status | grep -q 'part-time and away'"
}
restart_server() { # [OPTION...]
    stop_node 1
    start 1 "$@"
}
is_excused() {
    await_look
    wait_for 30 "the status is ok" says 1 0 '^ok'
    await_verdict 1 0 'ok$'
    gauge_is 1 arcs_under_replicated 0 || fail "a sleeping node raises an alert"
}
overdue='degraded: all 4 arcs have 1 of 2 replicas, because the part-time node 2 has been away'

found 1 --arcs 4 --replicas 2
join 2 1 --role part-time
await_healthy 1 2
lose 2
pass_days 3
restart_server
pass_days 3
is_excused
restart_server
pass_days 1
wait_for 30 "the status is degraded" says 1 7 "$overdue"
await_verdict 1 1 "$overdue"
gauge_is 1 arcs_under_replicated 4 || fail "the missing copies are not counted"
ok "seven days add up over restarts"

pass_days 1
restart_server
await_verdict 1 1 "$overdue"
warns 1 "$overdue" shoal 1 backup "$work/backup"
ok "a restart does not silence the warning"

start 2
await_verdict 1 0 'ok$'
lose 2
restart_server
is_excused
ok "a return begins another seven days"

pass_days 7
wait_for 30 "the status is degraded" says 1 7 "$overdue"
join 3 1 --role part-time
wait_for 60 "the status is ok" says 1 0 '^ok'
ok "the absence is no problem once no copy is missing"
restart_server --out-after 5s
wait_for 60 "node 2 is out" eval "status_json 1 '.members[1].state' | grep -qx out"
expect 0 "a restart does not delay its going out, and it can be removed" shoal 1 remove 2

lose 3
pass_days 1
stop_node 1
pass_minutes $((400 * 24 * 60))
start 1
is_excused
ok "a date that is 400 days ahead after a restart does not count"

kill_nodes 1
rm -r "${work:?}"/[123]
found 1 --arcs 4 --replicas 4
join 2 1
join 3 1
join 4 1 --role part-time
await_healthy 1 4
lose 4
pass_days 6
stop_node 1
start 4
wait_for 60 "node 4 is back" eval "status_json 2 '.members[3].alive' | grep -qx true"
server=2
await_look
await_look
server=1
kill_nodes 4
start 1
pass_days 2
is_excused
ok "a node that has missed a return learns of it from the others"
