#!/bin/sh
# Two data nodes and a witness with a small disk hold more than the witness could, and survive the loss of a data node that
# follows an outage of the other. Each node has a network namespace and a file system of its own.
#
# WITNESS_FULL=1 uses disks of 1 GiB, 1 GiB and 160 MiB for 800 MiB. WITNESS_FIRST=1 lets the witness join before node 2.
# shellcheck shell=dash
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

DATA_MIB=256 WITNESS_MIB=48 FILE_MIB=8 FILES=7 ARCS=16
[ -z "${WITNESS_FULL:-}" ] || DATA_MIB=1024 WITNESS_MIB=160 FILE_MIB=50 FILES=16 ARCS=1024
WITNESS=3
HEALTHY_LIMIT=300

at_end() {
    umount "$work"/[1-4] 2>/dev/null
}

add_machine() { # N MIB
    mkdir "$work/$1" &&
        mount -t tmpfs -o "size=${2}m,mode=700" tmpfs "$work/$1" &&
        ip netns add "node$1" &&
        ip link add "port$1" type veth peer name eth0 netns "node$1" &&
        ip link set "port$1" master bridge0 up &&
        ip -n "node$1" addr add "10.77.0.$1/24" dev eth0 &&
        ip -n "node$1" link set eth0 up &&
        ip -n "node$1" link set lo up
}

launch() { # N [ARGUMENT...]
    local node=$1
    shift
    : >"$work/$node.out"
    ip netns exec "node$node" "$SHOAL" node -d "$work/$node" --listen "10.77.0.$node:7440" --host "host$node" "$@" \
        </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

store() { # N NAME
    random_file "$work/file" "${FILE_MIB}M"
    put "$1" "$work/file" "$2" >/dev/null || fail "cannot store $2"
    echo "$2 $(cksum <"$work/file")" >>"$work/sums"
}

all_intact() { # N
    local name sum
    while read -r name sum; do
        [ "$(get "$1" "$name" - | cksum)" = "$sum" ] || fail "$name is not intact on node $1"
    done <"$work/sums"
}

witness_metric() { # NAME OPERATOR VALUE
    test "$(shoal $WITNESS metrics | sed -n "s/^shoal_$1 //p")" "$2" "$3"
}

free_space_is() { # OPERATOR: compares it with the witness's disk
    test "$(status_json 1 .usable)" "$1" $((WITNESS_MIB << 20))
}

await_ok() {
    await_healthy 1 3
    wait_for 120 "the verdict ok" says 1 0 '^ok'
    wait_for 120 "an empty witness" witness_metric witness_chunks -eq 0
}

mount -t tmpfs tmpfs /run || skip 'no file system can be mounted'
ip link add bridge0 up type bridge || skip 'no bridge can be created'
for n in 1 2 4; do
    add_machine $n $DATA_MIB || skip 'no machine can be set up'
done
add_machine $WITNESS $WITNESS_MIB || skip 'no machine can be set up'

found 1 --arcs $ARCS
[ -z "${WITNESS_FIRST:-}" ] || join $WITNESS 1 --role witness
store 1 file1
join 2 1
for i in $(seq 2 $FILES); do
    store 1 "file$i"
done
[ -n "${WITNESS_FIRST:-}" ] || join $WITNESS 1 --role witness
await_ok
ok "$((FILES * FILE_MIB)) MiB are stored beside a witness of $WITNESS_MIB MiB"

wait_for 60 "the free space of the servers" free_space_is -gt
stop_node 2
wait_for 60 "the free space of the witness" free_space_is -lt
store 1 early
wait_for 60 "the witness stands in" witness_metric witness_chunks -ge $FILE_MIB
random_file "$work/file" "${WITNESS_MIB}M"
run put 1 "$work/file" excess
[ "$status" -ne 0 ] || fail "a put succeeds without space for a second copy"
said_once 'disk full' "a put that fills the witness" "$work/stderr"
start 2
await_ok
ok "a witness that was full releases its chunks when the data node is back"

lost=$(member_number 2)
stop_node 1
store 2 late
kill_nodes 2
umount "$work/2"
start 1
all_intact 1
ok "all files are intact after node 1 missed a put and node 2 was destroyed"

join 4 1
wait_for 120 "the removal of node 2" shoal 1 remove --force "$lost"
await_ok
witness_metric chunks_repaired_total -eq 0 || fail "the witness has fetched chunks"
stop_node 1
all_intact $WITNESS
ok "the replacement has all files, and the witness holds no chunk"
