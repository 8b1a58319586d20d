#!/bin/sh
# Each sync takes 3 s, and 500 clients give up after a second and retry. The node stays within the memory that the
# manual states, and serves again afterwards. NODES and SYNC_MS set other values; see also check_impatient.
. "$(dirname "$0")/lib.sh"
. "$e2e/slow_syncs_lib.sh"

slow_swarm "${NODES:-3}" --arcs 16
shoal 1 bucket create tree layout=fs >/dev/null || fail "creating a file system"
slow_syncs "$work" "${SYNC_MS:-3000}"
expect 0 'abandoned requests count until they end' /usr/bin/python3 "$e2e/multiplex.py" "$work/1" impatient
cat "$work/stdout"
for node in $(seq 2 "${NODES:-3}"); do
    [ "$(memory_kib "$node")" -lt $((200 << 10)) ] || fail "node $node has $(memory_kib "$node") KiB of private memory"
done

rm "$HANG_DISK"
wait_for 60 "a put after the overload" store_and_read 1 small after/small
must_serve after 1
ok "the node serves again"
