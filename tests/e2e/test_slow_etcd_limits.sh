#!/bin/sh
# The etcd gateway with large values (backup, restore, the sweep of unused parts), many keys, many watchers and stalled
# ones, and the requests that it refuses. An argument selects tests by a pattern.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"

build_go_tests
found 1 --arcs 1 --replicas 1
found 2 --arcs 1 --replicas 1
go_tests "${1:-Backup|Unused|Abandoned|Refusals|Paging|Watchers}" -node "$work/1" -node-pid "$(pid_of 1)" \
    -empty-node "$work/2"
