#!/bin/sh
# submitters.sh [CLIENTS] [ROUNDS] [DIR]: many clients submit short commands at once, to one node and two agents. It needs
# root. Each round has 480 commands, and prints their rate, the processor time of one command in the clients, the node and
# the agents, and the jobs that the pool then holds. The rate should not fall as the history grows.
#   SHOAL   the program (default build/release/shoal)
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
clients=${1:-32}
rounds=${2:-4}
commands=480
scratch "${3:-}"
chmod 711 "$dir"
cd "$dir"
export SHOAL_DATA="$dir/1" SHOAL_JOB_KEY="$dir/key"

used_ms() { # FIRST-FIELD PID...: the sum of two fields of stat; 14 for the process itself, and 16 for its children
    field=$1
    shift
    for process; do
        cat "/proc/$process/stat"
    done | awk -v f="$field" -v hz="$(getconf CLK_TCK)" '{sum += $f + $(f + 1)} END {printf "%d\n", sum * 1000 / hz}'
}

sample() {
    # shellcheck disable=SC2086 # a list
    echo "$(now_ms) $(used_ms 16 $$) $(used_ms 14 $nodes) $(used_ms 14 $agents)"
}

swarm 1
nodes=$pids
agents=
"$shoal" job key >trust 2>/dev/null
for n in 1 2; do
    background "agent$n" "$shoal" agent --user nobody --trust trust --name "agent$n" --dir "$dir/agent$n" --cpus 4
    agents="$agents $!"
    retry grep -qs '^ready:' "agent$n.log"
done

for _ in $(seq "$rounds"); do
    before=$(sample)
    seq "$commands" | xargs -P "$clients" -n 1 "$shoal" run -- /bin/true
    echo "$before $(sample) $("$shoal" job ls --all --json | jq length)" | awk -v n="$commands" '{
        printf "%.0f commands a second; ms for each: clients %.1f, node %.1f, agents %.1f; %d jobs\n",
            n * 1000 / ($5 - $1), ($6 - $2) / n, ($7 - $3) / n, ($8 - $4) / n, $9}'
done

# shellcheck disable=SC2086 # a list
kill $agents && wait $agents
