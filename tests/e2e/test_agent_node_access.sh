#!/bin/sh
# An agent refuses a user who can use the node's socket, also if that socket appears only after the agent has started.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2016 # the job's shell expands its variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1"

has_decided() {
    gone "$agent" || grep -q '^ready:' "$work/late.log"
}

# An agent waits for its node only if it has runners to adopt.
found 1 --arcs 4
start_agent ant
expect 0 "a service" "$SHOAL" job add waits -- sh -c 'touch "$1"; while [ -e "$1" ]; do sleep 0.1; done' sh "$shared/runs"
wait_for 60 "it runs" test -e "$shared/runs"
kill_agent ant
stop_node 1

"$SHOAL" agent --user nobody --trust "$work/trust" --name ant --dir "$work/ant" </dev/null >"$work/late.log" 2>&1 &
agent=$!
pids="$pids $agent"
wait_for 60 "the agent waits" grep -qs 'waiting for a node' "$work/late.log"
start 1 --group "$(id -gn nobody)"
wait_for 60 "the agent reaches the node" has_decided
grep -q 'nobody has access to the node' "$work/late.log" || fail "the agent runs jobs that can use the node's socket"
ok "the agent refuses the user"

stop_node 1
start 1
start_agent ant
stop_agents
