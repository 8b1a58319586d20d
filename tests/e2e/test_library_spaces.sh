#!/bin/sh
# Spaces and recipes through libshoal: invalid arguments, paging, leases, and a watch and a lock that outlive their node.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

swarm 3 --arcs 8
cd "$work" || exit 1

expect 0 "the calls of the library" "$TOOLS/library_spaces" calls "$work/2"
ok "invalid arguments, paging, limits, counts, changes, settings, keep-alive, locks and queues"

"$TOOLS/library_spaces" follow "$work/1" "$work/2" "$work/3" >followed 2>said &
follower=$!
pids="$pids $follower"
wait_for 30 "the watch begins" grep -q reset followed

feed() { # KEY...
    for key; do
        wait_for 60 "put $key" shoal 3 kv put feed "$key" x --id "$key"
    done
}
feed a b
wait_for 30 "the watch follows" grep -qx b followed
signal STOP "$follower"
feed c
kill_nodes 1
signal CONT "$follower"
feed d end
wait "$follower" || fail "the follower: $(cat said)"
[ "$(tr '\n' ' ' <followed)" = 'reset a b c d end ' ] || fail "the watch delivered: $(cat followed)"
ok "a watch delivers each change once, and a lock is kept, when their node dies"
