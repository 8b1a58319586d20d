#!/bin/sh
# A node stores, returns and scrubs three times its address space, and survives kills.
# So does a store that the previous release has begun.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/address_space_lib.sh
. "$e2e/address_space_lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
need_previous
limit_kib=800000
files=$((3 * limit_kib * 1024 / seed_bytes + 1))

grow_and_check() {
    start_limited $limit_kib "$program"
    wait_for 30 "the first put" store_next
    for part in 1 2 3 4; do
        fill_to $((files * part / 4))
        kill_during_put
        start_limited $limit_kib "$program"
    done
    must_offer_its_disk
    must_have_all
    must_scrub_cleanly
    expect 0 "the removal of all files" shoal 1 rm -r --now fill/
    wait_for 120 "the disk gets its space back" is_small
    stop_node 1
    rm -r "$work/1"
    stored=0
}

is_small() {
    [ "$(du -sk "$work/1/chunks" 2>/dev/null | cut -f 1)" -lt $limit_kib ]
}

"$program" init -d "$work/1" --arcs 16 --replicas 1 >/dev/null || fail "no swarm is founded"
grow_and_check

"$old" init -d "$work/1" --arcs 16 --replicas 1 >/dev/null || fail "the previous release founds no swarm"
start_limited $limit_kib "$old"
wait_for 30 "the first put" store_next
fill_to $((files / 8))
kill_nodes 1
grow_and_check
