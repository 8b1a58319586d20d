#!/bin/sh
# clients.sh OLD NEW [DIR]: compares the local client of two programs, and a remote get with a local one in the program
# NEW. Each program runs three nodes on loopback, with their data in DIR (default build/). The runs are interleaved, and
# the medians are printed as Markdown. With the defaults it takes a few minutes and needs 5 GiB of disk space.
#
#   ARCS         the number of arcs (default 32, because the script founds 2 * RUNS + 3 swarms)
#   RUNS         the number of runs of each measurement (default 5)
#   RUN_SECONDS  the length of each run of 'shoal bench' (default 3)
#   SIZE_MIB     the size of the large file (default 1024)
#   TREE         the source tree (default /usr/include)
set -eu
export LC_ALL=C
unset SHOAL_DATA SHOAL_SWARM SHOAL_CREDENTIALS SHOAL_CREDENTIALS_FILE NOTIFY_SOCKET
[ $# -ge 2 ] || { echo 'usage: clients.sh OLD NEW [DIR]' >&2; exit 2; }
command -v jq >/dev/null || { echo 'clients.sh: jq is not installed' >&2; exit 1; }
old=$(realpath -e "$1")
new=$(realpath -e "$2")
parent=$(realpath -m "${3:-$(dirname "$0")/../../build}")
tree=$(realpath -e "${TREE:-/usr/include}")
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
ARCS=${ARCS:-32}
runs=${RUNS:-5}
size_mib=${SIZE_MIB:-1024}

start_swarm() { # old|new
    choose "$1"
    dir=$top/$1
    mkdir "$dir"
    swarm 3
    until "$shoal" status -d "$dir/1" >/dev/null; do
        sleep 0.2
    done
}

choose() { # old|new: sets $shoal, and $nodes to the directory of its nodes
    nodes=$top/$1
    if [ "$1" = old ]; then shoal=$old; else shoal=$new; fi
}

per_second() { # AMOUNT COMMAND...
    amount=$1
    shift
    began_ns=$(date +%s%N)
    "$@" >/dev/null
    awk -v amount="$amount" -v ns=$(($(date +%s%N) - began_ns)) 'BEGIN {print amount * 1e9 / ns}'
}

small() { # WORKLOAD old|new
    choose "$2"
    "$shoal" bench "$1" -d "$nodes/1" --node "$nodes/2" --node "$nodes/3" --keys 2000 --seconds "${RUN_SECONDS:-3}" --json \
        >"$top/result" 2>"$top/errors" || { cat "$top/errors" >&2; exit 1; }
    jq -e 'if .errors == 0 then .ops_per_second else error("\(.errors) operations failed") end' "$top/result"
}

# Each run has a new swarm, because a second put of the tree would find its content already stored.
store_tree() { # old|new
    start_swarm "$1"
    sync -f "$top"
    per_second "$files" "$shoal" put -d "$nodes/1" --json -r "$tree" tree/
    stop_all
    rm -rf "$nodes"
}

fetch_large() { # local|remote
    if [ "$1" = local ]; then set -- -d "$nodes/1"; else set -- -s bench; fi
    per_second "$size_mib" "$shoal" get "$@" clients/large -
}

summary() { # FILE: prints the median, the least and the greatest of its numbers
    sort -g "$1" | awk '{v[NR] = $1} END {print (v[int((NR + 1) / 2)] + v[int(NR / 2) + 1]) / 2, v[1], v[NR]}'
}

# Runs COMMAND with A and with B as its last argument, in the order A B, B A, A B and so on, and prints a row.
compare() { # TITLE A B COMMAND...
    title=$1 a=$2 b=$3
    shift 3
    rm -f "$top"/*.rates
    order="$a $b"
    for _ in $(seq "$runs"); do
        for side in $order; do
            "$@" "$side" >>"$top/$side.rates"
        done
        order="${order#* } ${order% *}"
    done
    echo "$(summary "$top/$a.rates") $(summary "$top/$b.rates")" | awk -v title="$title" \
        '{printf "| %s | %.0f (%.0f to %.0f) | %.0f (%.0f to %.0f) | %.3f |\n", title, $1, $2, $3, $4, $5, $6, $4 / $1}'
}

mkdir -p "$parent"
scratch "$parent"
top=$dir
trap 'dir=$top; cleanup' EXIT
export XDG_CONFIG_HOME="$top/config"
files=$(find "$tree" -type f | wc -l)
find "$tree" -type f -exec cat {} + >/dev/null # fills the page cache

echo "Old: $("$old" version | head -n 1). New: $("$new" version | head -n 1)."
echo "Medians and ranges of $runs runs, $ARCS arcs."
printf '\n| Measurement | Old | New | New / old |\n|---|---|---|---|\n'
compare "\`put -r\` of $files files, files/s" old new store_tree
start_swarm old
start_swarm new
compare "\`bench write\`, operations/s" old new small write
compare "\`bench read\`, operations/s" old new small read
stop_all
rm -rf "$top/old" "$top/new"

start_swarm new
"$shoal" invite -d "$nodes/1" --client | "$shoal" login --as bench >/dev/null
head -c "${size_mib}M" /dev/urandom | "$shoal" put -d "$nodes/1" - clients/large
sync -f "$top"
for n in 1 2 3; do
    "$shoal" get -d "$nodes/$n" clients/large - >/dev/null # fills the page cache
done
printf '\n| Measurement | Local | Remote | Remote / local |\n|---|---|---|---|\n'
compare "\`get\` of $size_mib MiB, MiB/s" local remote fetch_large
