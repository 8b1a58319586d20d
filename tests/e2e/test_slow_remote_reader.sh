#!/bin/sh
# A remote client with read access: it stores nothing, and keeps its connection while it pauses.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config"

swarm 1 --arcs 4
shoal 1 invite --client --allow read | "$SHOAL" login >/dev/null || fail "cannot log in"

echo '{"space": "config", "then": [{"get": "mode"}]}' >"$work/txn"
for value in slow fast; do
    shoal 1 kv put config mode "$value" >/dev/null || fail "the owner cannot put a key"
    [ "$("$SHOAL" txn --id same "$work/txn" | jq -r '.rows[0].value')" = "$value" ] ||
        fail "the swarm has stored the result of a reader's transaction"
done
ok "a reader's transaction id stores nothing"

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
