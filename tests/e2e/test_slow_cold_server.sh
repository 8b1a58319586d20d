#!/bin/sh
# Twelve nodes start together in less memory than their states need. Each reads its share, and none evicts another's.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/cgroup_lib.sh
. "$e2e/cgroup_lib.sh"
NODES=$(seq 12)
MEMORY_MIB=384
SHARE_MIB=$((MEMORY_MIB / 32))

at_end() {
    remove_cgroup
}

times_at_limit() {
    cat "$cgroup/memory.failcnt" 2>/dev/null || sed -n 's/^max //p' "$cgroup/memory.events"
}

new_cgroup $((MEMORY_MIB << 20))
for n in $NODES; do
    found "$n" --arcs 1 --capacity 300MB
    shoal "$n" bench read --size 30KiB --keys 1100 --seconds 1 --clients 32 >/dev/null 2>&1 || fail "filling node $n"
    stop_node "$n"
    evict_state "$n"
done
for n in $NODES; do
    launch_confined "$n"
done
for n in $NODES; do
    await "$n"
    wait_for 60 "the end of the check of node $n" has_read_state "$n"
done
for n in $NODES; do
    cached_mib=$(cached_state_mib "$n")
    [ "$cached_mib" -ge "$SHARE_MIB" ] || fail "node $n has $cached_mib MiB of its state in memory"
    ok "node $n has $cached_mib of $(($(stat -c %s "$work/$n/meta/data.mdb") >> 20)) MiB in memory"
done
[ "$(times_at_limit)" -eq 0 ] || fail "the nodes have reached the limit, so the kernel has evicted pages"
ok "the kernel has evicted nothing"
