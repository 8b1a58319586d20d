#!/bin/sh
# Below protocol 11, an idle arc did not save its time. An object lock that has expired since its last entry must not hold
# again after the upgrade, and another must still hold.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/../compat/lib.sh"

check_locks() { # NUMBER...: the names cover all arcs
    local number
    for number; do
        expect 0 "lock $number has expired" shoal 1 rm --now "expired/$number"
        refused 1 'object lock' "lock $number holds" shoal 1 rm --now "locked/$number"
        [ "$(shoal 1 cat "locked/$number")" = "locked/$number" ] || fail "locked/$number differs"
    done
}

unpack "$compat/object-lock-9/node.tar.xz"
start_unpacked
check_locks 1 2 3 4 5 6 7 8
kill_nodes 1
start_unpacked
check_locks 9 10 11 12 13 14 15 16
stop_unpacked

echo '--- a restart as soon as the swarm is upgraded'
unpack "$compat/object-lock-9/node.tar.xz"
start_unpacked
kill_nodes 1
start_unpacked
check_locks 1 2 3 4 5 6 7 8
