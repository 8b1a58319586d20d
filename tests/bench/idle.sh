#!/bin/sh
# idle.sh [NODES] [SECONDS] [DIR]: what nodes cost that nobody asks for anything. Prints how long they took to start, one
# after the other. Once all arcs are healthy it waits for SETTLE seconds (default 70: what is given back after a while
# is), and then prints for each node, over SECONDS: the time it ran on a processor, how often a thread of it was woken, and
# its private and resident memory.
#   SHOAL   the program (default build/release/shoal)
#   AT      a command that is run before that, with the processes' numbers: a profiler, say
#   ARCS    of the swarm
#
# idle.sh --spaces [NODES] [SECONDS] [DIR]: the same, in about two minutes (SECONDS 10, SETTLE 7, ARCS 1024), without users,
# with 1,000 watches, and with 1,000 leases of 15 s that are renewed, each in one space and in 1,000. Spaces lie where their
# names put them, so 1,000 of them meet about 640 of 1,024 groups, or 890 of 4,096. Last comes the memory that 1,000
# watchers cost who read nothing of the 32 MiB that each of them is due. The leases are only renewed: the holder of a lock also
# reads its key from its node each time.
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
spaces=
seconds=60
if [ "${1:-}" = --spaces ]; then
    shift
    spaces=yes seconds=10 SETTLE=${SETTLE:-7} ARCS=${ARCS:-1024}
fi
nodes=${1:-3}
seconds=${2:-$seconds}
scratch "${3:-}"

# PID: microseconds on a processor, and voluntary switches, of all threads
spent() {
    cat "/proc/$1"/task/*/schedstat | awk '{us += $1 / 1000} END {printf "%d ", us}'
    cat "/proc/$1"/task/*/status | awk '/^voluntary_ctxt_switches/ {n += $2} END {print n + 0}'
}

private_mib() { # PID...
    for one; do
        awk '/^Private_Dirty/ {printf "%.1f\n", $2 / 1024}' "/proc/$one/smaps_rollup"
    done | paste -s -d ' '
}

measure() {
    if [ -n "${AT:-}" ]; then
        # shellcheck disable=SC2086 # lists
        $AT $servers
    fi
    for pid in $servers; do
        spent "$pid" >"$dir/$pid.before"
    done
    sleep "$seconds"
    n=0
    for pid in $servers; do
        n=$((n + 1))
        spent "$pid" | cat "$dir/$pid.before" - | tr '\n' ' ' | awk -v n="$n" -v s="$seconds" \
            '{printf "node %d: %.2f %% of a core, woken %.1f times a second, ", n, ($3 - $1) / s / 10000, ($4 - $2) / s}'
        echo "$(private_mib "$pid") MiB private, $(awk '/^Rss/ {printf "%.1f", $2 / 1024}' "/proc/$pid/smaps_rollup") MiB resident"
    done
}

start_users() { # WHAT [OPTION...]: of "shoal bench", at all nodes; its process is $users
    for n in $(seq "$nodes"); do
        set -- "$@" --node "$dir/$n"
    done
    "$shoal" bench "$@" --seconds 3600 --json >"$dir/users" 2>"$dir/users.err" &
    users=$!
    pids="$servers $users"
    sleep "$SETTLE"
}

with_users() { # TITLE WHAT [OPTION...]
    echo "$1:"
    shift
    start_users "$@"
    measure
    kill "$users"
    wait "$users" || { cat "$dir/users.err" >&2; exit 1; }
    pids=$servers
    jq -r '"the users: \(.ops_per_second | round) operations a second, \(.errors) errors"' "$dir/users"
}

list_spaces() { # FILTER
    "$shoal" space ls -d "$dir/1" --json | jq -r "$1"
}

# shellcheck disable=SC2086 # lists
without_reading() {
    echo "1,000 watchers that do not read, MiB private of each node:"
    echo "before they come: $(private_mib $servers)"
    list_spaces '.[].name' >"$dir/spaces"
    start_users watch --clients 1001 --every 1h
    watched=$(list_spaces '.[].name' | grep -vxFf "$dir/spaces")
    trap 'kill -KILL "$users"; cleanup' EXIT
    kill -STOP "$users"
    head -c 32768 /dev/urandom >"$dir/value"
    for mib in 8 16 24 32; do
        for _ in $(seq 256); do
            "$shoal" kv put -d "$dir/1" "$watched" n <"$dir/value"
        done
        echo "after $mib MiB: $(private_mib $servers)"
    done
}

began=$(now_ms)
swarm "$nodes"
servers=$pids
echo "ready after$ready_ms ms; all arcs healthy after $(($(now_ms) - began)) ms"
sleep "${SETTLE:-70}"
measure
[ -n "$spaces" ] || exit 0
# shellcheck disable=SC3045 # dash has it
ulimit -n "$(ulimit -H -n)"
with_users '1,000 watches of one space' watch --clients 1001 --every 1h
with_users '1,000 watches of 1,000 spaces' watch --clients 1001 --every 1h --spaces 1000
with_users '1,000 leases in one space' lease --clients 1000 --keys 1000 --every 5s --spaces 1
until [ "$(list_spaces 'map(.keys) | max')" -le 1 ]; do # their end is no part of the next figure
    sleep 1
done
with_users '1,000 leases in 1,000 spaces' lease --clients 1000 --keys 1000 --every 5s
without_reading
