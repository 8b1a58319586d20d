#!/bin/sh
# members.sh [NODES] [DIR]: measures what a join, a failure and a restart cost a large swarm (default: 60 nodes).
#
# Each line gives the dials and the CPU time of all nodes together, above those of the idle swarm. The script also
# checks that all nodes report the same status. It needs jq, and takes about six minutes.
#   SHOAL   the program (default build/release/shoal)
#   ARCS    of the swarm (default 1024)
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
nodes=${1:-60}
window=20 # seconds that one measurement lasts
scratch "${2:-}"

launch() { # NODE ADDRESS [ARGUMENT...]: starts it without waiting
    node=$dir/$1 listen=$2
    shift 2
    "$shoal" node -d "$node" --listen "$listen" "$@" >"$node.out" 2>>"$node.log" &
    echo $! >"$node.pid"
    pids="$pids $!"
}

# These two print a line for each running node: its process and its count.
cpu_us() {
    for pid in $pids; do
        [ ! -d "/proc/$pid" ] || awk -v pid="$pid" '{us += $1 / 1000} END {printf "%d %d\n", pid, us}' "/proc/$pid"/task/*/schedstat
    done
}

dials() {
    for file in "$dir"/*.pid; do
        "$shoal" metrics -d "${file%.pid}" | awk -v pid="$(cat "$file")" '/^shoal_peer_dials_total/ {print pid, $2}'
    done
}

growth() { # BEFORE AFTER
    awk 'NR == FNR {before[$1] = $2; next} {sum += $2 - before[$1]} END {printf "%d\n", sum}' "$1" "$2"
}

idle_us_per_s=0
measure() { # TITLE COMMAND...
    title=$1
    shift
    dials >"$dir/dials.0"
    cpu_us >"$dir/cpu.0"
    since=$(now_ms)
    "$@"
    sleep "$window"
    cpu_us >"$dir/cpu.1"
    ms=$(($(now_ms) - since))
    dials >"$dir/dials.1"
    used_us=$(($(growth "$dir/cpu.0" "$dir/cpu.1") - idle_us_per_s * ms / 1000))
    echo "$title: $(growth "$dir/dials.0" "$dir/dials.1") dials, $((used_us / 1000)) ms of CPU in $((ms / 1000)) s"
}

all_up() { # COUNT
    "$shoal" status -d "$dir/1" --json |
        jq -e --argjson n "$1" '.arcs.healthy == .arcs.total and ([.members[] | select(.state == "up" and .alive)] | length) == $n' >/dev/null
}

await() { # COUNT
    until all_up "$1"; do
        sleep 2
    done
}

join_together() { # FIRST LAST
    for n in $(seq "$1" "$2"); do
        "$shoal" invite -d "$dir/1" >"$dir/$n.ticket"
    done
    for n in $(seq "$1" "$2"); do
        launch "$n" 127.0.0.1:0 --join "$(cat "$dir/$n.ticket")"
    done
    await "$2"
}

kill_and_read() { # NODE
    kill -KILL "$(cat "$dir/$1.pid")"
    rm "$dir/$1.pid"
    killed=$(now_ms)
    "$shoal" stat -d "$dir/$(($1 % nodes + 1))" "$probe" >/dev/null
    echo "first read of an arc that the killed node led: $(($(now_ms) - killed)) ms"
}

swarm 3
n=0
for pid in $pids; do
    n=$((n + 1))
    echo "$pid" >"$dir/$n.pid"
done
join_together 4 $((nodes - 30 > 4 ? nodes - 30 : 4))
measure "30 joins at once" join_together $((nodes - 30 > 4 ? nodes - 29 : 5)) "$nodes"
"$shoal" bucket -d "$dir/1" create coded class=coded >/dev/null
for n in $(seq 100); do
    head -c 300000 /dev/urandom | "$shoal" put -d "$dir/1" - "coded/$n" >/dev/null
done
sleep 75 # until the sessions that only those steps needed are closed
measure "idle" true
idle_us_per_s=$((used_us * 1000 / ms))

for n in $(seq "$nodes"); do
    "$shoal" status -d "$dir/$n" --json |
        jq -c '[.epoch, .arcs, .coded, .verdict, (.members[] | [.node, .state, .alive, .leaders, .replicas])]'
done | sort -u >"$dir/statuses"
echo "different statuses: $(wc -l <"$dir/statuses"); coded: $(jq -c '.[2]' "$dir/statuses" | paste -s)"

measure "one join" join_together $((nodes + 1)) $((nodes + 1))
probe=coded/1
leader=$("$shoal" stat -d "$dir/1" --json "$probe" | jq .leader)
victim=$(basename "$(grep -l "^ready: node $leader " "$dir"/*.out)" .out)
measure "kill -9 of one node" kill_and_read "$victim"
measure "its restart" launch "$victim" "$(sed -n 's/^ready: .* at \([^,]*\),.*/\1/p' "$dir/$victim.out")"
all_up $((nodes + 1))
