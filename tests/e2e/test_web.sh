#!/bin/sh
# test_web.sh [UNITTEST-ARGUMENT...]: the routes of the dashboard and their rights, on three nodes. The tests are in
# tests/web/test_routes.py. Those of job logs need root.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export XDG_CONFIG_HOME="$work/config" SHOAL_JOB_KEY="$work/job.key" SHOAL_DATA="$work/1"
swarm 3 --arcs 8
agent=
if [ "$(id -u)" -eq 0 ]; then
    # shellcheck source=tests/e2e/jobs_lib.sh
    . "$e2e/jobs_lib.sh"
    agent=worker
    start_agent "$agent"
else
    "$SHOAL" job key >/dev/null 2>&1 || fail "cannot create a job key"
fi

AGENT=$agent SHOAL=$SHOAL TOOLS=$TOOLS WORK=$work SANITIZE=${SANITIZE:-} \
    python3 -B "$e2e/../web/test_routes.py" "$@" || fail "the routes of the dashboard"
[ -z "$agent" ] || stop_agents
ok "the routes of the dashboard"
