#!/bin/sh
# relay.sh [SIZE_MIB] [DIR]: put and get speed through a relay, against a direct path. It needs root and nftables.
#
# Five nodes run in network namespaces, with a file of SIZE_MIB (default 512) on the disk of DIR (default build/). In the
# first swarm all are reachable. In the second, four are behind separate NAT routers and node 1 relays for them. Node 2
# puts the file and node 3 gets it. The relay shares this machine's processors with all other nodes.
#   SHOAL   the program (default build/release/shoal)
#   ROUNDS  the best of this many counts (default 3)
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
. tests/e2e/nat.sh
size=${1:-512}
rounds=${ROUNDS:-3}
trap 'cleanup; remove_namespaces' EXIT
scratch "${2:-$PWD/build}"

start_machine() { # N [ARGUMENT...]
    node=$dir/$1
    namespace=$net-$1
    shift
    ip netns exec "$namespace" "$shoal" node -d "$node" "$@" >"$node.out" 2>"$node.log" &
    pid=$!
    pids="$pids $pid"
    until grep -qs '^ready:' "$node.out"; do
        kill -0 "$pid" || { cat "$node.log" >&2; exit 1; }
        sleep 0.05
    done
}

settled() {
    for n in 1 2 3 4 5; do
        "$shoal" status -d "$dir/$n" >/dev/null || return 1
    done
    healthy
}

speed() { # COMMAND...: MiB/s
    began=$(now_ms)
    "$@" >/dev/null
    echo $((size * 1000 / ($(now_ms) - began + 1)))
}

measure() { # ADD_MACHINE: sets $put, $get and $relayed_mib
    add_internet
    add_public 1
    "$shoal" init -d "$dir/1" >/dev/null
    start_machine 1
    for n in 2 3 4 5; do
        "$1" "$n"
        start_machine "$n" --join "$("$shoal" invite -d "$dir/1")"
    done
    until settled; do
        sleep 0.2
    done
    put=0 get=0
    for round in $(seq "$rounds"); do
        head -c "${size}M" /dev/urandom >"$dir/file" # new content, because known chunks are not sent again
        sync
        rate=$(speed "$shoal" put -d "$dir/2" "$dir/file" "file$round")
        put=$((rate > put ? rate : put))
        rate=$(speed "$shoal" get -d "$dir/3" "file$round" -)
        get=$((rate > get ? rate : get))
    done
    relayed_mib=$("$shoal" metrics -d "$dir/1" | awk '/^shoal_relayed_bytes/ { sum += $2 } END { printf "%d", sum / 2^20 }')
    stop_all
    remove_namespaces
    rm -rf "${dir:?}"/*
}

row() { # NAME
    printf '%-8s %10s %10s %14s\n' "$1" "$put" "$get" "$relayed_mib"
}

put='put MiB/s' get='get MiB/s' relayed_mib='MiB relayed'
row path
measure add_public
row direct
direct_put=$put direct_get=$get
measure add_home
row relayed
echo "relayed against direct: put $((100 * put / direct_put)) %, get $((100 * get / direct_get)) %"
