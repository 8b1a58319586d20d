#!/bin/sh
# The cost of the dashboard's server. tests/web/measure.js measures its pages.
#
#   SHOAL=build/release/shoal sh tests/bench/web.sh transfer [MIB]       its peak memory during an upload and a download
#   SHOAL=build/release/shoal sh tests/bench/web.sh poll [NODES [ARCS]] the CPU time of all nodes, without and with a page
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/../e2e/lib.sh"

WATCH_SECONDS=30

start_dashboard() {
    "$SHOAL" web -d "$work/1" --listen 127.0.0.1:0 >"$work/web.out" 2>"$work/web.log" &
    web=$!
    pids="$pids $web"
    wait_for 30 "the dashboard" grep -q '^ready:' "$work/web.out"
    url=$(sed 's/^ready: //' "$work/web.out")
    echo "Authorization: Bearer $(shoal 1 web token)" >"$work/header"
}

request() { # PATH [CURL-OPTION...]
    path=$1
    shift
    curl --silent --show-error --fail --noproxy '*' --header "@$work/header" "$@" "$url$path"
}

report_memory() {
    echo "$1: the dashboard's peak memory is $(awk '/^VmHWM/ { print int($2 / 1024) }' "/proc/$web/status") MiB"
}

content() { # MIB: the same incompressible bytes each time
    head -c "$1M" /dev/zero | openssl enc -aes-128-ctr -K 00000000000000000000000000000000 -iv 00000000000000000000000000000000
}

transfer() { # MIB
    found 1 --replicas 1
    start_dashboard
    report_memory "at the start"
    content "$1" | request '/api/content?name=bench/large' --upload-file - || fail "the upload"
    report_memory "after the upload"
    [ "$(request '/api/content?name=bench/large' | cksum)" = "$(content "$1" | cksum)" ] || fail "the download differs"
    report_memory "after the download"
}

cpu_ns() { # PID...
    for pid; do
        cat /proc/"$pid"/task/*/schedstat
    done | awk '{ sum += $1 } END { printf "%.0f\n", sum }'
}

# shellcheck disable=SC2086 # a list
measure() { # DESCRIPTION COMMAND: runs the command once a second
    nodes=$(cat "$work"/*.pid)
    before=$(cpu_ns $nodes) own=$(cpu_ns ${web:-}) start=$(now)
    while [ "$(now)" -lt $((start + 100 * WATCH_SECONDS)) ]; do
        "$2"
        sleep 1
    done
    echo "$(($(cpu_ns $nodes) - before)) $(($(cpu_ns ${web:-}) - own)) $(($(now) - start))" |
        awk -v what="$1" '{ printf "%s: the nodes use %.2f %% of a core, and the dashboard %.2f %%\n", what, $1 / $3 / 1e5, $2 / $3 / 1e5 }'
}

page() {
    request /api/overview >/dev/null
}

poll() { # NODES ARCS
    HEALTHY_LIMIT=600 swarm "$1" --arcs "$2"
    measure "settling" true
    measure "without the dashboard" true
    start_dashboard
    page
    measure "with an open page" page
    request /metrics --output /dev/null --write-out '/metrics has %{size_download} bytes, and takes %{time_total} s\n'
    signal TERM "$web"
    wait "$web"
    web=
    measure "without the dashboard again" true
}

case ${1:-} in
transfer) transfer "${2:-4096}" ;;
poll) poll "${2:-3}" "${3:-1024}" ;;
*) fail "usage: web.sh transfer [MIB] | poll [NODES [ARCS]]" ;;
esac
