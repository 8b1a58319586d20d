#!/bin/sh
# jobs.sh [TASKS] [SECONDS] [DIR]: the cost of jobs, with three nodes and three agents on this machine. It needs root.
# Prints the time that 'shoal run' adds to 'true'; the tasks per second of a list of TASKS (default 2000), without and with a
# stored input and output, each beside 'xargs -P' with as many slots; the processor time of a task in lists of 5,000 and of
# 500,000 items, measured over at most 3,000 tasks of each; and that of idle agents over SECONDS (default 60).
#   SHOAL   the program (default build/release/shoal)
#   SLOTS   tasks that each agent runs at a time (default 4)
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
tasks=${1:-2000}
seconds=${2:-60}
slots=${SLOTS:-4}
scratch "${3:-}"
chmod 711 "$dir"
cd "$dir"
export SHOAL_DATA="$dir/1" SHOAL_JOB_KEY="$dir/key"
agents=

start_agent() { # N
    "$shoal" agent -d "$dir/$1" --user nobody --trust trust --name "agent$1" --dir "$dir/agent$1" --cpus "$slots" \
        >"agent$1.out" 2>"agent$1.log" &
    agents="$agents $!"
    pids="$! $pids"
    until grep -qs '^ready:' "agent$1.out"; do
        kill -0 $! || { cat "agent$1.log" >&2; exit 1; }
        sleep 0.01
    done
}

latency() { # TITLE COMMAND...
    title=$1
    shift
    : >samples
    for _ in $(seq 100); do
        before=$(date +%s%N)
        "$@" </dev/null
        echo $(($(date +%s%N) - before)) >>samples
    done
    sort -n samples | awk -v title="$title" \
        '{ms[NR] = $1 / 1e6} END {printf "%s: median %.1f ms, 95th percentile %.1f ms\n", title, ms[50], ms[95]}'
}

rate() { # TITLE COMMAND...
    title=$1
    shift
    before=$(now_ms)
    "$@" <list
    echo "$title: $((tasks * 1000 / ($(now_ms) - before))) tasks a second"
}

# Of the nodes, the agents and these processes, with all their descendants. A process counts those that it has waited for.
busy_ms() { # PID...
    cat /proc/[0-9]*/stat 2>/dev/null | sed 's/(.*)//' | awk -v roots="$pids $*" -v hz="$(getconf CLK_TCK)" '
        {parent[$1] = $3; ticks[$1] = $13 + $14 + $15 + $16}
        END {
            for (i = split(roots, list); i > 0; i--) root[list[i]]
            for (p in ticks) {
                for (q = p; q in parent && !(q in root); q = parent[q]);
                if (q in root) sum += ticks[p]
            }
            printf "%d\n", sum * 1000 / hz
        }'
}

await_tasks() { # JOB COUNT: sets $count to those that have succeeded
    until count=$("$shoal" job show --json "$1" 2>/dev/null | jq .counts.succeeded) && [ "${count:-0}" -ge "$2" ]; do
        sleep 0.5
    done
}

cost() { # ITEMS
    seq "$1" | "$shoal" run --name "cost$1" --each - -- /bin/true {} 2>/dev/null &
    submitter=$!
    await_tasks "cost$1" 100
    first=$count before=$(busy_ms $submitter)
    await_tasks "cost$1" $((first + (tasks < 3000 ? tasks : 3000)))
    echo "$(busy_ms $submitter) $before $count $first" |
        awk -v items="$1" '{printf "a task in a list of %d: %.2f ms of processor time\n", items, ($1 - $2) / ($3 - $4)}'
    "$shoal" job rm "cost$1"
    wait $submitter || true
}

idle_us() { # of each agent, with all its threads
    for pid in $agents; do
        cat "/proc/$pid"/task/*/schedstat | awk '{us += $1 / 1000} END {printf "%d\n", us}'
    done
}

swarm 3
"$shoal" job key >trust 2>/dev/null
for n in 1 2 3; do
    start_agent "$n"
done

latency 'true' /bin/true
latency 'shoal run -- true' "$shoal" run -- /bin/true

seq "$tasks" >list
mkdir data res
while read -r item; do
    echo "$item" >"data/$item"
done <list
"$shoal" put -r data data/ >/dev/null
rate "xargs -P $((3 * slots)) true" xargs -P $((3 * slots)) -n 1 /bin/true
rate 'shoal run --each, true' "$shoal" run --each - -- /bin/true {}
rate "xargs -P $((3 * slots)) cp, not synced" xargs -P $((3 * slots)) -I {} cp data/{} res/{}
rate 'shoal run --each, cp with --in and --out' "$shoal" run --each - --in data/{} --out res/{} --tries 3 -- cp data/{} res/{}
[ "$("$shoal" ls res/ | wc -l)" -eq "$tasks" ] || { echo 'outputs are missing' >&2; exit 1; }

cost 5000
cost 500000

sleep 5
idle_us >before
sleep "$seconds"
idle_us | paste before - | awk -v s="$seconds" '{printf "idle agent %d: %.3f %% of a core\n", NR, ($2 - $1) / s / 10000}'

# shellcheck disable=SC2086 # a list
kill $agents && wait $agents
