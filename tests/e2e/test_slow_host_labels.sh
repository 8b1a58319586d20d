#!/bin/sh
# A terminal shows a host by the names of its nodes, and --host accepts that label. A pipe keeps the released columns.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

shows() { # PATTERN [OPTION]
    SHELL=/bin/sh script -qec "'$SHOAL' status -d '$work/1' ${2:-}" /dev/null </dev/null | grep -qE "$1"
}

found 1 --arcs 4 --host 00000000000000aa --name nas-disk1
join 2 1 --host 00000000000000aa --name nas-disk2
wait_for 30 'the common start of two names' shows '^nas +\* +1 '
refused 1 'no other host' 'the only host cannot drain under its label' shoal 1 drain --no-wait --host nas
join 3 1 --host 00000000000000bb --name pi
await_healthy 1 3
wait_for 30 'the hash of a needed host' shows '^nas \(00000000000000aa\) '
wait_for 30 'ok-to-stop with a label' shoal 1 ok-to-stop --host pi

expect 0 'two hosts get the same label' shoal 1 set pi name=nas
wait_for 30 'hashes instead of equal labels' shows '^00000000000000bb +3 '
refused 3 'no node has the host' 'an ambiguous label selects nothing' shoal 1 remove --host nas

kill_nodes 3
wait_for 60 'an unreachable node on a terminal' shows ' down +dead ' --long
shoal 1 status | grep -qE ' up +dead ' || fail "the state in a pipe has changed"
ok "hosts and states are readable"
