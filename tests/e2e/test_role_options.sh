#!/bin/sh
# A role comes from --role at the founding or a restart, or from 'shoal set', which checks that the data still fits.
. "$(dirname "$0")/lib.sh"

has_role() { # ROLE
    [ "$(status_json 1 '.members[0].role')" = "$1" ]
}

for command in serve node; do
    refused 2 'steady, part-time or witness' "an unknown role for $command" "$SHOAL" "$command" -d "$work/9" --role Part_Timer
    [ ! -e "$work/9" ] || fail "$command has created a directory"
done

found 1 --arcs 1 --replicas 1 --role Part_Time
wait_for 60 "the role of the founder" has_role part-time
stop_node 1
start 1 --role steady
wait_for 60 "the role from the restart" has_role steady
ok "--role applies at the founding, and when it changes"

random_file "$work/file" 24000000
put 1 "$work/file" file || fail "cannot store"
join 2 1 --role witness --capacity 20MiB
await_healthy 1 2
refused 1 'only 1 of 2 replicas' "more replicas than the roles allow" shoal 1 set swarm replicas=2
expect 0 "a role that moves nothing" shoal 1 set 1 role=part-time
refused 1 'too little free space' "a small disk as the only steady one" shoal 1 set 2 role=steady
refused 1 'of its 21 MiB' "a new capacity that is too small" shoal 1 set 2 capacity=21MiB role=steady
stop_node 2
start 2 --role steady
wait_for 60 "a warning about the role from the restart" grep -q 'warning.*node 2 cannot hold its share' "$work/2.log"
[ "$(status_json 1 '.members[1].role')" = witness ] || fail "--role skips the check"
expect 0 "a role with enough new capacity" shoal 1 set 2 capacity=1GiB role=STEADY

expect 0 "a second steady node" shoal 1 set 1 role=steady
join 3 1 --role witness
wait_for 60 "three replicas" shoal 1 set swarm replicas=3
await_healthy 1 3
stop_node 2
forecasts_one_copy() {
    shoal 1 remove --dry-run 2 | grep -q 'the witness loses its vote, .* join the new server first'
}
wait_for 60 "the dry run of a server's removal warns" forecasts_one_copy
expect 0 "the removal of the server" shoal 1 remove 2
grep -q 'warning: the witness loses its vote' "$work/stderr" || fail "the removal does not warn"
