#!/bin/sh
# etcd_gateway.sh [ROUNDS] [SECONDS] [DIR]: three nodes with three gateways beside an etcd of three members, both through
# etcd's Go client. It measures durable puts and linearizable reads, and the time until writes resume after the leader's
# process is killed. The systems alternate for ROUNDS (default 5) rounds of SECONDS (default 5), and the medians are printed.
# It needs Go, which builds the client and the etcd of tests/etcd/go.mod.
#   SHOAL      the program (default build/release/shoal)
#   SYSTEMS    default 'shoal etcd'
#   WORKLOADS  default 'put get resume'
#   CLIENTS    default '64 256'
#   FLAGS      for tests/etcd/bench, such as '-size 4096 -connections 64'; the defaults are 256 bytes and 3 connections
# shellcheck disable=SC2046,SC2086 # lists
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
rounds=${1:-5}
seconds=${2:-5}
systems=${SYSTEMS:-shoal etcd}
scratch "${3:-}"

endpoints() { # SYSTEM [MEMBER-TO-LEAVE-OUT]
    for n in 1 2 3; do
        [ "$n" = "${2:-}" ] || cat "$dir/$1$n.address"
    done
}

start_member() { # N
    peer=http://127.0.0.1:2380$1 client=http://127.0.0.1:2379$1
    background "etcd$1" "$dir/etcd" --name "$1" --data-dir "$dir/etcd$1" --log-level error --quota-backend-bytes $((8 << 30)) \
        --initial-cluster 1=http://127.0.0.1:23801,2=http://127.0.0.1:23802,3=http://127.0.0.1:23803 \
        --listen-peer-urls $peer --initial-advertise-peer-urls $peer \
        --listen-client-urls $client --advertise-client-urls $client
    echo $! >"$dir/etcd$1.pid"
    echo $client >"$dir/etcd$1.address"
}

start_etcd() {
    CGO_ENABLED=0 go -C tests/etcd build -o "$dir/etcd" go.etcd.io/etcd/server/v3
    "$dir/etcd" --version | head -n 1
    for n in 1 2 3; do
        start_member $n
    done
}

# A space lives in one arc. With only one arc, the leader of any file is the leader of the space.
start_shoal() {
    pids_before=$pids
    ARCS=1 swarm 3
    echo | "$shoal" put -d "$dir/1" - probe
    n=0
    for node_pid in ${pids#"$pids_before"}; do
        n=$((n + 1))
        echo "$node_pid" >"$dir/shoal$n.pid"
        background "gateway$n" "$shoal" etcd -d "$dir/$n" --space bench --listen 127.0.0.1:0
        echo $! >"$dir/gateway$n.pid"
        retry grep -qs '^ready:' "$dir/gateway$n.log"
        sed -n 's/^ready:.* //p' "$dir/gateway$n.log" >"$dir/shoal$n.address"
    done
}

cpu_us() { # KIND: of its three processes
    for file in "$dir/$1"[123].pid; do
        [ ! -f "$file" ] || cat "/proc/$(cat "$file")/stat"
    done | awk -v hz="$(getconf CLK_TCK)" '{ ticks += $14 + $15 } END { printf "%.0f\n", ticks * 1e6 / hz }'
}

load() { # SYSTEM WORKLOAD CLIENTS
    server_us=$(cpu_us "$1") gateway_us=$(cpu_us gateway)
    result=$("$dir/bench" ${FLAGS:-} -clients "$3" -duration "${seconds}s" "$2" $(endpoints "$1"))
    server_us=$(($(cpu_us "$1") - server_us)) gateway_us=$(($(cpu_us gateway) - gateway_us))
    [ "$1" = shoal ] || gateway_us=0
    echo "$result" | jq -sc --arg case "$2 $3 $1" \
        "{case: \$case, figures: [.[1], .[2], ($server_us / .[0] | round), ($gateway_us / .[0] | round), (.[3] | round)]}"
}

resume() { # SYSTEM
    case $1 in
    shoal) leader=$("$shoal" stat -d "$dir/1" --json probe | jq .leader) ;;
    etcd) leader=$("$dir/bench" leader $(endpoints etcd)) ;;
    esac
    victim=$(cat "$dir/$1$leader.pid")
    took_ms=$("$dir/bench" -kill "$victim" resume $(endpoints "$1" "$leader"))
    echo "{\"case\": \"resume - $1\", \"figures\": [null, $took_ms]}"
    wait "$victim" 2>/dev/null || true
    pids=$(printf '%s\n' $pids | grep -vx "$victim")
    if [ "$1" = shoal ]; then
        rm "$dir/$leader.out"
        start "$leader"
        echo "$pid" >"$dir/shoal$leader.pid"
        retry healthy
    else
        start_member "$leader"
    fi
    retry warm_up "$1"
}

warm_up() { # SYSTEM: also writes the keys that the reads use
    "$dir/bench" ${FLAGS:-} -duration 3s put $(endpoints "$1") >/dev/null
}

CGO_ENABLED=0 go -C tests/etcd build -o "$dir/bench" ./bench
for system in $systems; do
    "start_$system"
    retry warm_up "$system"
done
for workload in ${WORKLOADS:-put get resume}; do
    for _ in $(seq "$rounds"); do
        if [ "$workload" = resume ]; then
            for system in $systems; do resume "$system"; done
            continue
        fi
        for clients in ${CLIENTS:-64 256}; do
            for system in $systems; do load "$system" "$workload" "$clients"; done
        done
    done
done >"$dir/results"

echo 'ms: the p99 latency, or the time until writes resume. The last three columns are CPU microseconds per operation.'
{
    echo 'workload clients system ops/s ms servers gateways client'
    jq -rs 'group_by(.case)[] | [.[0].case] + (map(.figures) | transpose | map(sort | .[length / 2 | floor] // "-")) |
        map(tostring) | join(" ")' "$dir/results"
} | awk '{ printf "%-8s %7s %-6s %8s %8s %8s %8s %8s\n", $1, $2, $3, $4, $5, $6, $7, $8 }'
