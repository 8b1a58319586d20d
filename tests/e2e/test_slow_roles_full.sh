#!/bin/sh
# Changes of role beside disks that are too small are refused, also at a start, or can be undone (I21).
. "$(dirname "$0")/lib.sh"

has_role() { # NODE ROLE
    [ "$(status_json 1 ".members[$1 - 1].role")" = "$2" ]
}

votes_in() { # NODE GROUPS
    [ "$(status_json 1 ".members[$1 - 1].replicas")" = "$2" ]
}

accepts() { # SETTING...
    shoal 1 set "$@" >/dev/null 2>&1
}

found 1 --arcs 2 --replicas 1
join 2 1 --role part-time --capacity 32MiB
await_healthy 1 2
for name in kept removed; do
    random_file "$work/$name" 18000000
    put 1 "$work/$name" "$name" || fail "cannot store"
done
refused 1 'node 2 would hold' "a witness that leaves the only vote to a small learner" shoal 1 set 1 role=witness

stop_node 1
start 1 --role witness
wait_for 60 "the refusal of --role" grep -q 'ignoring --role witness, with which node 2 cannot hold' "$work/1.log"
has_role 1 steady || fail "--role skips the check"
random_file "$work/later" 2000000
wait_for 60 "a put" put 1 "$work/later" later

shoal 1 rm --now removed later >/dev/null || fail "cannot remove"
wait_for 120 "the role witness after a removal" accepts 1 role=witness
wait_for 120 "the move to node 2" votes_in 1 0
expect 0 "the role steady" shoal 1 set 1 role=steady
wait_for 120 "the move back" votes_in 1 3
must_be_same 1 kept "$work/kept"
ok "removing files makes space for a change of role"

# The check passes, and the data outgrows the other disk afterwards. The option applies only when it changes.
stop_node 1
start 1 --role steady
stop_node 1
start 1 --role witness
wait_for 60 "the role from the restart" has_role 1 witness
wait_for 120 "the second move to node 2" votes_in 1 0
! put 1 "$work/removed" removed 2>/dev/null || fail "node 2 is not too small"
expect 0 "the way back from --role, while the other disk is too small" shoal 1 set 1 role=steady
wait_for 120 "the second move back" votes_in 1 3
wait_for 120 "the refused put" put 1 "$work/removed" removed
must_be_same 1 kept "$work/kept"
