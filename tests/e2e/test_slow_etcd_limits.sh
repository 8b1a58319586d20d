#!/bin/sh
# The etcd gateway with large values (backup, restore, the sweep of unused parts), many keys, many watchers and stalled
# ones, and the requests that it refuses. An argument selects tests by a pattern.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"

build_go_tests
found 4 --arcs 1 --replicas 1
found 5 --arcs 1 --replicas 1
go_tests "${1:-Backup|Unused|Abandoned|Refusals|Limit|Paging|Watchers|Health}" -node "$work/4" \
    -node-pid "$(pid_of 4)" -empty-node "$work/5"
# This comes last, so that the test of backups need not copy its data.
[ $# -gt 0 ] || go_tests LargeLists -node "$work/4" -node-pid "$(pid_of 4)"
