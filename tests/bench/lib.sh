# What the scripts here have in common: the program, a directory of their own, nodes in it, and an end that takes all of
# it away.
# shellcheck shell=sh disable=SC2034 # used by whoever reads this
shoal=${SHOAL:-$PWD/build/release/shoal}
pids=
ready_ms=

scratch() { # [PARENT]: $dir
    dir=$(mktemp -d "${1:-${TMPDIR:-/tmp}}/shoal-bench.XXXXXX")
}

now_ms() {
    echo $(($(date +%s%N) / 1000000))
}

# start NODE [ARGUMENT...]: runs it in $dir/NODE. Its process is $pid, and one of $pids; how long it took to be ready is
# the last of $ready_ms.
start() {
    node=$dir/$1
    shift
    started=$(now_ms)
    "$shoal" node -d "$node" --listen 127.0.0.1:0 "$@" >"$node.out" 2>"$node.log" &
    pid=$!
    pids="$pids $pid"
    until grep -qs '^ready:' "$node.out"; do
        kill -0 "$pid" || { cat "$node.log" >&2; exit 1; }
        sleep 0.002
    done
    ready_ms="$ready_ms $(($(now_ms) - started))"
}

background() { # NAME COMMAND...: its process is one of $pids, and its output is in $dir/NAME.log
    name=$1
    shift
    "$@" >"$dir/$name.log" 2>&1 &
    pids="$pids $!"
}

retry() { # COMMAND...: for two minutes
    deadline=$(($(now_ms) + 120000))
    until "$@" 2>"$dir/error"; do
        if [ "$(now_ms)" -gt "$deadline" ]; then
            tail -n 5 "$dir/error" "$dir"/*.log >&2
            echo "${0##*/}: a server does not start: $*" >&2
            exit 1
        fi
        sleep 0.5
    done
}

healthy() { # all arcs are
    "$shoal" status -d "$dir/1" --json | tr -d ' \n' | grep -q '"total":\([0-9]*\),"healthy":\1,'
}

swarm() { # NODES [ARGUMENT...]: founds one and waits until it is healthy; its nodes are 1, 2 and so on
    last=$1
    shift
    if "$shoal" help init >/dev/null 2>&1; then # release 8c580d7 founds a swarm at its first start
        "$shoal" init -d "$dir/1" ${ARCS:+--arcs "$ARCS"} >/dev/null
    fi
    start 1 "$@"
    for n in $(seq 2 "$last"); do
        start "$n" --join "$("$shoal" invite -d "$dir/1")" "$@"
    done
    until healthy; do
        sleep 0.05
    done
}

# A new swarm is healthy before its first node has handed over leaderships, which takes some seconds of processor time.
await_leaders() {
    leaders=
    until previous=$leaders && leaders=$("$shoal" status -d "$dir/1" --json | jq -c '[.members[].leaders]') &&
        [ "$leaders" = "$previous" ] && [ "$(echo "$leaders" | jq 'min > max / 2')" = true ]; do
        sleep 1
    done
}

stop_all() {
    for pid in $pids; do
        kill "$pid" 2>/dev/null || true
    done
    wait
    pids=
}

cleanup() {
    stop_all
    [ -z "${dir:-}" ] || rm -rf "$dir"
}
trap cleanup EXIT
trap 'exit 1' INT TERM
