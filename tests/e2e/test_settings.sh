#!/bin/sh
# Settings of nodes are the swarm's: they are given at the first start, changed from any node, also while the one that they are
# about is down, and are not undone by unchanged options at a later start.
. "$(dirname "$0")/lib.sh"

member() { # N MEMBER FIELD: as node N knows it
    status_json "$1" ".members[] | select(.node == $2) | .$3"
}

member_is() { # N MEMBER FIELD VALUE
    [ "$(member "$1" "$2" "$3")" = "$4" ]
}

set_member() { # N MEMBER SETTING...
    local node=$1
    shift
    "$SHOAL" set -d "$work/$node" "$@" >/dev/null || fail "cannot set: $*"
}

mib=1048576

found 1 --arcs 16
join 2 1
join 3 1 --name tin --zone cellar --capacity 64MiB
await_healthy 1 3
for n in 1 2 3; do
    wait_for 20 "node $n knows node 3 by its name" member_is "$n" 3 name tin
done
[ "$(member 1 3 zone) $(member 1 3 capacity)" = "cellar $((64 * mib))" ] || fail "node 3 is not as it was started"
[ -n "$(member 1 1 name)" ] && [ "$(member 1 1 name)-2" = "$(member 1 2 name)" ] ||
    fail "nodes of one host are called $(member 1 1 name) and $(member 1 2 name)"
ok "nodes have names: $(member 1 1 name), $(member 1 2 name), $(member 1 3 name)"

# --- one name each --------------------------------------------------------------------------------------------------

ticket=$("$SHOAL" invite -d "$work/1") || fail "no ticket"
refused 1 'has this name.*--name.*still valid' "nobody joins with a name that is taken" \
    "$SHOAL" node -d "$work/4" --listen 127.0.0.1:0 --join "$ticket" --name tin
start 4 --join "$ticket" --name can
await_healthy 1 4
ok "and then joins with another, by the same ticket"
refused 4 'already named tin' "nor can a node get one" "$SHOAL" set -d "$work/1" can name=tin
refused 3 'no node is named barn' "a name that nobody has" "$SHOAL" ok-to-stop -d "$work/1" barn
expect 0 "a member is asked for by its name" "$SHOAL" ok-to-stop -d "$work/2" can
refused 2 'name=NAME' "what is no setting" "$SHOAL" set -d "$work/1" can weight=2

# --- from any node, while it runs and while it is down --------------------------------------------------------------

set_member 2 tin capacity=96MiB zone=attic
wait_for 20 "more is offered at once" member_is 1 3 capacity $((96 * mib))
set_member 2 tin capacity=48MiB
wait_for 20 "less is offered at once" member_is 1 3 capacity $((48 * mib))
ok "a capacity changes while the node runs"
stop_node 3
set_member 1 tin name=tub zone=barn capacity=80MiB
start 3 --name pot --zone cellar --capacity 64MiB
wait_for 20 "its settings are as they were set" member_is 3 3 capacity $((80 * mib))
[ "$(member 3 3 name) $(member 3 3 zone)" = "tub barn" ] || fail "it is $(member 3 3 name) in $(member 3 3 zone)"
grep -qF "'shoal set 3 name=pot zone=cellar capacity=$((64 * mib))'" "$work/3.log" ||
    fail "the log does not say that the options have no effect"
ok "what was set while a node was down holds, although its unchanged options differ"
stop_node 3
start 3
wait_for 20 "and holds still" member_is 1 3 capacity $((80 * mib))
[ "$(cat "$work/3/settings")" = "capacity $((80 * mib))" ] || fail "the copy in the directory is another"
await_healthy 1 4

random_file "$work/large" 30000000
put 1 "$work/large" large || fail "cannot store"
set_member 1 3 capacity=16MiB
stop_node 3
start 3
"$SHOAL" rm -d "$work/3" large || fail "what no longer fits cannot be removed"
sleep 2
kill -0 "$(pid_of 3)" || fail "a node that holds more than it may ends"
ok "a node that holds more than it may goes on, and lets things go"

refused 2 "expected bytes per second" "a limit that is no rate" shoal 1 bandwidth --upload fast
refused 2 "with a unit" "a transfer's limit without a unit" shoal 1 get --bwlimit 5000 large -
refused 1 "at least 64KiB" "a limit that would stall the node" shoal 1 bandwidth --upload 1KiB
expect 0 "a bandwidth limit" shoal 1 bandwidth --upload 2MiB
expect 0 "the other limit" shoal 1 bandwidth --background 1MB
refused 2 "expected clients or background" "an unknown priority" shoal 1 bandwidth --priority high
[ "$(shoal 1 bandwidth --json | jq -r .priority)" = clients ] || fail "clients do not go first by default"
expect 0 "a priority" shoal 1 bandwidth --priority background
stop_node 1
start 1
[ "$(shoal 1 bandwidth --json | jq -c .)" = '{"upload":2097152,"background":1000000,"priority":"background"}' ] ||
    fail "a restart loses the limits"
ok "bandwidth limits survive a restart"
