#!/bin/sh
# Three hosts with two disks each go from 2+1 to 4+2 and back. Meanwhile they are killed in turn, and every file stays
# readable (I24).
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

arcs=32
losses=6

has_changed() {
    sleep 2 # A status costs much more than the pause of wait_for.
    [ "$(status_json 1 ".arcs.healthy == $arcs and all(.verdict.reasons[]; .name != \"replicas\" and .name != \"decoding\")")" = true ]
}

run_host() { # HOST
    launch "$1" --host "host$1"
    launch $(($1 + 3)) --host "host$1"
    await "$1" $(($1 + 3))
}

read_without() { # HOST
    kill_nodes "$1" $(($1 + 3))
    rm -rf "$work/back"
    expect 0 "all files are read without host $1" shoal $(($1 % 3 + 1)) get -r cold/files/ "$work/back"
    diff -r "$work/files" "$work/back" || fail "files differ without host $1"
    run_host "$1"
}

change_to() { # REPLICAS
    expect 0 "the count is set to $1" shoal 1 set swarm "replicas=$1"
    for loss in $(seq "$losses"); do
        sleep "$loss" # Each loss meets the arcs at another step.
        read_without $((loss % 3 + 1))
    done
    until_true 300 has_changed || fail "the change to $1 does not end: $(shoal 1 status -l)"
}

found 1 --arcs "$arcs" --host host1
for node in 2 3 4 5 6; do
    join "$node" 1 --host "host$(((node - 1) % 3 + 1))"
done
await_healthy 1 6
expect 0 "a coded bucket" shoal 1 bucket create cold class=coded
mkdir "$work/files"
for i in $(seq 100); do
    random_file "$work/files/$i" 300000
done
expect 0 "files are stored" shoal 1 put -r "$work/files" cold/files/

change_to 6
change_to 3
