#!/bin/sh
# encryption.sh [SIZE_MIB] [DIR]: a put and a get of SIZE_MIB (default 1024) on three nodes, in a plain and in an encrypted
# bucket. It prints the wall time, and the processor time and peak memory of the command. The file is in the page cache,
# and the get writes a file on the same disk. It needs GNU time.
#   SHOAL  the program (default build/release/shoal)
#   RUNS   the number of runs, each in a new swarm (default 3)
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
size=${1:-1024}
scratch "${2:-$PWD/build}"
export SHOAL_BUCKET_KEYS="$dir/keys" SHOAL_DATA="$dir/1" ARCS="${ARCS:-16}"

measure() { # LABEL COMMAND...
    label=$1
    shift
    env time -o "$dir/time" -f '%e %U %S %M' "$shoal" "$@" >/dev/null
    awk -v label="$label" '{ printf "%-14s %6.2f s wall %6.2f s CPU %5d MiB\n", label, $1, $2 + $3, $4 / 1024 }' "$dir/time"
}

head -c "${size}M" /dev/urandom >"$dir/file"
for run in $(seq "${RUNS:-3}"); do
    swarm 3
    "$shoal" bucket create --encrypt encrypted >/dev/null 2>&1
    order='plain encrypted'
    [ $((run % 2)) -eq 1 ] || order='encrypted plain'
    for bucket in $order; do
        sync -f "$dir"
        measure "put $bucket" put "$dir/file" "$bucket/file"
        sync -f "$dir"
        measure "get $bucket" get "$bucket/file" "$dir/copy"
        cmp "$dir/file" "$dir/copy"
        rm "$dir/copy"
    done
    stop_all
    rm -rf "$dir/1" "$dir/2" "$dir/3"
done
