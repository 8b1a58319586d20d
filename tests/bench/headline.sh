#!/bin/sh
# headline.sh [DIR]: measures "Idle nodes, trees and failover" of cli/manual/performance.md, and prints the figures as
# Markdown. Three nodes run on loopback, with their data in DIR (default build/). With the defaults it takes about two
# minutes. versus measures large files and small operations.
#
#   SHOAL         the program (default build/release/shoal)
#   RUN_SECONDS   the length of the idle measurement (default 10)
#   IDLE_SECONDS  the wait before the idle measurement (default 70: nodes close unused connections after a minute)
#   TREE          the source tree (default /usr/include)
set -eu
export LC_ALL=C
unset SHOAL_DATA NOTIFY_SOCKET
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
seconds=${RUN_SECONDS:-10}
tree=${TREE:-/usr/include}

row() { # MEASUREMENT RESULT
    printf '| %s | %s |\n' "$1" "$2"
}

timed() { # COMMAND...: sets $took_ms
    began_ms=$(now_ms)
    "$@"
    took_ms=$(($(now_ms) - began_ms))
}

rate() { # AMOUNT UNIT: for $took_ms
    awk -v amount="$1" -v unit="$2" -v ms="$took_ms" 'BEGIN {printf "%.2f s, %.0f %s/s", ms / 1000, amount * 1000 / ms, unit}'
}

print_hardware() {
    model=$(lscpu | sed -n 's/^Model name: *//p' | head -n 1)
    memory=$(awk '/^MemTotal/ {printf "%.0f", $2 / 1048576}' /proc/meminfo)
    timed dd if=/dev/zero of="$dir/probe" bs=4096 count=1000 oflag=dsync status=none
    echo "Measured with $("$shoal" version | head -n 1) on $(nproc) cores ($model), $memory GiB of memory, Linux $(uname -r),"
    echo "and $(df --output=fstype "$dir" | tail -n 1) on a disk that syncs a 4 KiB write in $took_ms µs."
}

cpu_us() { # PID
    cat "/proc/$1"/task/*/schedstat | awk '{us += $1 / 1000} END {printf "%.0f\n", us}'
}

measure_idle() {
    sleep "${IDLE_SECONDS:-70}"
    for pid in $pids; do
        cpu_us "$pid" >"$dir/$pid.cpu"
    done
    sleep "$seconds"
    row 'Idle node' "$(for pid in $pids; do
        echo $(($(cpu_us "$pid") - $(cat "$dir/$pid.cpu"))) "$(awk '/^RssAnon/ {print $2}' "/proc/$pid/status")"
    done | awk -v s="$seconds" '$1 > us {us = $1} $2 > kib {kib = $2}
        END {printf "%.2f%% of a core, %.1f MiB", us / s / 10000, kib / 1024}')"
}

measure_tree() {
    files=$(find "$tree" -type f | wc -l)
    mib=$(($(find "$tree" -type f -exec cat {} + | wc -c) / 1048576))
    timed "$shoal" put -d "$dir/1" --json -r "$tree" tree/ >/dev/null
    row "\`put -r\` of $files files, $mib MiB" "$(rate "$files" files)"
}

kill_and_put() { # PID NODE
    kill -KILL "$1"
    "$shoal" put -d "$dir/$2" "$dir/small" headline/small
}

# Nodes joined in order, so member N runs in $dir/N.
measure_failover() {
    echo small >"$dir/small"
    "$shoal" put -d "$dir/1" "$dir/small" headline/small
    leader=$("$shoal" stat -d "$dir/1" --json headline/small | jq -e .leader)
    victim=$(cat "$dir/$leader/lock")
    timed kill_and_put "$victim" $((leader % 3 + 1))
    row "From \`kill -9\` of the leader to the next write" "$took_ms ms"
}

command -v jq >/dev/null || { echo 'headline.sh: jq is not installed' >&2; exit 1; }
mkdir -p "${1:-build}"
scratch "${1:-build}"
swarm 3
until "$shoal" status -d "$dir/1" >/dev/null; do
    sleep 0.2
done
print_hardware
printf '\n| Measurement | Result |\n|---|---|\n'
measure_idle
measure_tree
measure_failover
