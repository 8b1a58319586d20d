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

free_is() { # JQ-CONDITION
    [ "$(status_json 2 ".members[0].usable $1")" = true ]
}

found 2 --arcs 4 --replicas 1 --capacity 200M
expect 0 "a file system" shoal 2 bucket create tree layout=fs
expect 0 "a put into it" put 2 "$work/file" tree/file
expect 0 "a snapshot" shoal 2 snapshot create tree held
wait_for 60 "the file counts as used space" free_is '< 120000000'
expect 0 "a removal" shoal 2 rm tree/file
stays_used() { # A tree stages a put as a removed file, which the estimate can show for some seconds afterwards.
    ! until_true 4 free_is '> 120000000'
}
wait_for 40 "a file that a snapshot holds does not count as free space" stays_used
expect 0 "the removal of the snapshot" shoal 2 snapshot rm tree held
wait_for 30 "the removed file counts as free space" free_is '> 120000000'

truncate -s 400M "$work/sparse"
expect 0 "old versions refuse no sparse file that is larger than the swarm" put 2 "$work/sparse" docs/sparse
