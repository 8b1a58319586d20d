#!/bin/sh
# A small node that small files have filled catches up after a purge.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

store_small() { # FOLDER MIB
    mkdir "$work/$1"
    head -c $(($2 * mib)) /dev/urandom | split -a 3 -b 30000 - "$work/$1/"
    expect 0 "$2 MiB of small files" shoal 1 put -r "$work/$1" "files/$1/"
}

disk 1 2048
disk 2 2048
disk 3 64
swarm 3 --arcs 4
expect 0 "a bucket without old versions" shoal 1 bucket create files versions=0
store_small first 56
store_small second 18
expect 0 "the purge" shoal 1 rm -r --now files/first/
await_status 1 "the small node catches up" '.verdict.state == "ok" and .members[2].replicas == 5'
kill_nodes 1
expect 0 "the other files are read" shoal 3 get -r files/second/ "$work/back"
diff -r "$work/second" "$work/back" || fail "the files differ"
