#!/bin/sh
# A remote client may stop reading for longer than a member may, and keeps its connection.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config"

swarm 1 --arcs 4
shoal 1 invite --client | "$SHOAL" login >/dev/null || fail "cannot log in"
random_file "$work/large" 30000000
put 1 "$work/large" large

gets_begun() {
    shoal 1 metrics | awk '/^shoal_operations_total.*"get"/ { sum += $NF } END { print sum + 0 }'
}

# The pause is the input of this test: it is twice the time after which a member's connection counts as stalled.
"$SHOAL" get large - | (sleep 8 && cat >"$work/copy")
cmp "$work/large" "$work/copy" || fail "the download differs"
[ "$(gets_begun)" -eq 1 ] || fail "the node dropped the connection, and the download took $(gets_begun) requests"
ok "a download survives a reader that pauses"
