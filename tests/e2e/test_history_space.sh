#!/bin/sh
# A put that needs the space of a removed file waits for its expiry, and succeeds at the first attempt.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

found 1 --arcs 4 --replicas 1 --capacity 150M
for round in 1 2 3; do
    random_file "$work/file" 70000000
    expect 0 "put $round" put 1 "$work/file" "docs/$round"
    expect 0 "removal $round" shoal 1 rm "docs/$round"
done
shoal 1 metrics | grep -q '^shoal_disk_refusals_total{store="chunks"} [1-9]' || fail "no chunk was refused"
ok "the puts have waited for space"
