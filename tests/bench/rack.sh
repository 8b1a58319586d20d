#!/bin/sh
# rack.sh DIR [NODES] [PERCENT]: starts a swarm's nodes together on that share of one core (default: 48 nodes, 30 %).
#
# It prints the dials so far, the open connections and the status, until the swarm is healthy. The first run forms the swarm in
# DIR and holds its upgrade, so that later runs can compare programs. It needs root, for a network namespace and a cgroup.
#   SHOAL   the program (default build/release/shoal)
#   ARCS    of the swarm (default 256)
#   LIMIT   in seconds (default 300)
set -eu
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --net sh "$0" "$@"
ip link set lo up
shoal=${SHOAL:-$(dirname "$0")/../../build/release/shoal}
dir=$1
nodes=${2:-48}
quota_us=$((${3:-30} * 1000))
group=/sys/fs/cgroup/shoal-rack.$$
[ ! -d /sys/fs/cgroup/cpu ] || group=/sys/fs/cgroup/cpu/shoal-rack.$$
pids=

set_quota() { # MICROSECONDS in each 100 ms; the weight keeps other programs from lowering it
    if [ -e "$group/cpu.max" ]; then
        echo "$1" >"$group/cpu.max"
        echo 400 >"$group/cpu.weight"
    else
        echo "$1" >"$group/cpu.cfs_quota_us"
        echo 4096 >"$group/cpu.shares"
    fi
}

launch() { # NODE [ARGUMENT...]
    node=$1
    shift
    "$shoal" node -d "$dir/$node" --listen "127.0.0.1:$((7000 + node))" "$@" >/dev/null 2>"$dir/$node.log" &
    pids="$pids $!"
    echo $! >"$group/cgroup.procs"
}

kill_all() {
    # shellcheck disable=SC2086 # a list
    kill -KILL $pids || :
    set_quota 100000
    while grep -q . "$group/cgroup.procs"; do
        sleep 1
    done
    pids=
}

is_healthy() { # NODES
    timeout 20 "$shoal" status -d "$dir/1" --json >"$dir/status" 2>/dev/null || :
    summary=$(jq -r '"\([.members[] | select(.state == "up" and .alive)] | length) nodes up, \(.arcs.total - .arcs.healthy) arcs unhealthy"' "$dir/status")
    [ "$summary" = "$1 nodes up, 0 arcs unhealthy" ]
}

await() { # NODES
    until is_healthy "$1"; do
        sleep 1
    done
}

tcp() { # COUNTER
    awk -v name="$1" '/^Tcp:/ { if (at) print $at; else for (i = 1; i <= NF; i++) if ($i == name) at = i }' /proc/net/snmp
}

mkdir -p "$dir" "$group"
trap 'kill_all; rmdir "$group"' EXIT
trap 'exit 1' INT TERM
if [ ! -d "$dir/1" ]; then
    set_quota 100000
    "$shoal" init -d "$dir/1" --arcs "${ARCS:-256}" >/dev/null
    launch 1
    await 1
    for n in $(seq 2 "$nodes"); do
        launch "$n" --join "$("$shoal" invite -d "$dir/1" 2>/dev/null)"
        [ $((n % 8)) -ne 0 ] || await "$n"
    done
    await "$nodes"
    "$shoal" upgrade -d "$dir/1" hold >/dev/null
    kill_all
fi

set_quota "$quota_us"
dials_before=$(tcp ActiveOpens)
began=$(date +%s)
for n in $(seq "$nodes"); do
    launch "$n"
done
healthy=false
while ! $healthy && [ $(($(date +%s) - began)) -lt "${LIMIT:-300}" ]; do
    sleep 10
    ! is_healthy "$nodes" || healthy=true
    echo "$(($(date +%s) - began)) s: $(($(tcp ActiveOpens) - dials_before)) dials, $(($(tcp CurrEstab) / 2)) connections, ${summary:-no status}"
done
$healthy
