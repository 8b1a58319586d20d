#!/bin/sh
# mirror.sh [FILES]: three commands 'sync --watch' carry FILES (100,000) from a directory into a swarm of three nodes, into a
# second swarm, and into another directory. Prints the delay and the traffic of one change on each step; the traffic is that of
# all nodes and mirrors meanwhile. It then makes random changes during kills and partitions, and compares the directories.
# It runs in a network namespace of its own.
set -eu
if [ -z "${SHOAL_BENCH_ISOLATED:-}" ]; then
    SHOAL_BENCH_ISOLATED=1 exec unshare --map-root-user --net sh "$0" "$@"
fi
ip link set lo up
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
scratch ""
export XDG_CONFIG_HOME="$dir/config" XDG_STATE_HOME="$dir/state"

mirror() { # STEP
    case $1 in
    up) background up "$shoal" sync --watch --delete -s near "$dir/in" data/ ;;
    across) background across "$shoal" sync --watch --delete --from-swarm near --to-swarm far data/ data/ ;;
    down) background down "$shoal" sync --watch --delete -s far --back "$dir/out" data/ ;;
    esac
    echo $! >"$dir/$1.pid"
}

await_lines() { # STEP TEXT COUNT PAUSE
    until [ "$(grep -cs "$2" "$dir/$1.log")" -ge "$3" ] 2>/dev/null; do
        kill -0 "$(cat "$dir/$1.pid")" || { cat "$dir/$1.log" >&2; exit 1; }
        sleep "$4"
    done
}

traffic() {
    awk '$1 == "lo:" {print $2}' /proc/net/dev
}

swarm 3
third=$pid
"$shoal" init -d "$dir/far" >/dev/null
start far
"$shoal" invite -d "$dir/1" --client | "$shoal" login --as near >/dev/null
"$shoal" invite -d "$dir/far" --client | "$shoal" login --as far >/dev/null
for i in $(seq 0 $((${1:-100000} / 1000 - 1))); do
    mkdir -p "$dir/in/$i"
    seq 1000 | split -l 1 -a 3 - "$dir/in/$i/"
done
await_leaders

for step in up across down; do
    since=$(now_ms)
    mirror $step
    await_lines $step 'whole tree' 1 0.2
    echo "$step: first copy $(($(now_ms) - since)) ms, then $(awk '/RssAnon/ {print $2}' "/proc/$!/status") kB of memory"
done

for round in $(seq 21); do
    sleep "0.$((round * 37 % 90 + 10))"
    head -c 1000 /dev/urandom >"$dir/in/0/aaa"
    for step in up across down; do
        since=$(now_ms) bytes=$(traffic)
        await_lines $step 'changes: 1 copied' "$round" 0.02
        echo $(($(now_ms) - since)) >>"$dir/$step.ms"
        echo $(($(traffic) - bytes)) >>"$dir/$step.bytes"
    done
done
for figures in up.ms across.ms down.ms up.bytes across.bytes down.bytes; do
    sort -n "$dir/$figures" | awk -v name=$figures 'NR == 11 {median = $1} END {print name ": median " median ", most " $1}'
done
bytes=$(traffic)
sleep 10
echo "idle: $((($(traffic) - bytes) / 10)) bytes/s"

python3 -B tests/e2e/churn.py "$dir/in" "${SEED:-1}" 4000 &
churn=$!
for step in up across down; do
    sleep 3
    kill -9 "$(cat "$dir/$step.pid")"
    mirror $step
    sleep 5
    ip link set lo down
    sleep 6
    ip link set lo up
done
kill -9 "$third"
wait $churn
since=$(now_ms)
until diff -rq --no-dereference "$dir/in" "$dir/out" >"$dir/diff.log" 2>&1; do
    [ $(($(now_ms) - since)) -lt 300000 ] || { tail "$dir"/*.log >&2; exit 1; }
    sleep 10
done
echo "$(find "$dir/out" -type f | wc -l) files are equal, $(($(now_ms) - since)) ms after the last change"
