#!/bin/sh
# Agents and clients of the previous release work beside new ones, and none runs a new job with weaker rules.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
need_previous
export SHOAL_DATA="$work/1" HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1
exec </dev/null

with_old() { # FUNCTION ARGUMENT...
    local SHOAL="$old"
    "$@"
}

store() { # NAME TEXT
    echo "$2" | "$new" put - "$1" >/dev/null || fail "cannot store $1"
}

holds() { # NAME TEXT
    [ "$("$new" cat "$1")" = "$2" ] || fail "$1 does not hold '$2'"
}

with_old found 1 --arcs 4
with_old start_agent elder --cpus 4 --address 127.0.0.1
"$old" invite --client --name bob 2>/dev/null | env -u SHOAL_DATA "$old" login --as bob >/dev/null || fail "bob cannot log in"
store in/today monday
store code/run.sh 'cat in/today >out/daily'
set -- daily --cron @yearly --in in/today --in code/run.sh --out out/daily -- sh code/run.sh
expect 0 "an old schedule" "$old" job add "$@"
expect 0 "an old service with a grant" "$old" job -s bob add legacy --grant app/ --wait 60s -- sleep 600
expect 0 "one that needs no rights" "$old" job -s bob add plain --wait 60s -- sleep 600

# --- a new client, and an old agent and node ---

expect 0 "a command" "$new" run -s bob -- true
seq 2 >list
expect 0 "a member's list with a file for each item" "$new" run --each list --in in/today --out out/{} -- cp in/today out/{}
expect 0 "a login's service with a grant" "$new" job -s bob add fresh --grant app/ -- sleep 600
expect 0 "a schedule with an input" "$new" job add follows --cron '@every 1s' --in in/today -- true
expect 0 "a list with a directory" "$new" run --detach --name shared --each list --out res/ -- sh -c 'echo "$1" >res/same' sh {}
expect 0 "a later command" "$new" run -- sleep 2
for job in fresh follows shared; do
    job_shows "$job" '(.obstacle | test("lacks the feature .shoal-0.10")) and ([.tasks[].attempts] | add // 0) == 0' ||
        fail "the old agent takes $job: $("$new" job show "$job")"
done

# --- a new agent on the old node cannot learn an owner's rights ---

start_agent younger --cpus 4 --address 127.0.0.1
expect 1 "the list" "$new" job wait shared --wait 60s
job_shows shared '.counts.succeeded == 1 and .counts.failed == 1' || fail "its tasks are $(job_json shared .counts)"
wait_for 60 "the agent names the cause" grep -q 'check the owner of a job.*upgrade' younger.log
job_shows fresh '.tasks[0].attempts == 0' || fail "the service has started without a check"

restart_with "$new" 1
await_job fresh "the service starts after the node's upgrade" '.tasks[0].agent == "younger" and .counts.ready == 1'

# --- old clients ---

for agent in elder younger; do
    expect 0 "an old client's command on $agent" "$old" run -s bob --on "$agent" --in in/today -- cat in/today
    prints 'monday\n'
done
"$old" job show fresh | grep -q '1/1 ready' || fail "an old client cannot read a new job"
expect 0 "an old client removes a new job" "$old" job rm follows

expect 0 "a revocation by an old client" "$old" client revoke bob
await_job fresh "the new agent stops the service" '.state == "stopped" and .disowned'
"$old" job ls | grep -q '^fresh .*stopped' || fail "an old client does not see the stop"

"$new" invite --client --name carol 2>/dev/null | env -u SHOAL_DATA "$new" login --as carol >/dev/null || fail "carol cannot log in"
expect 0 "a revocation by a new client" "$new" client revoke --json carol
[ "$(jq -r '[.jobs[] | select(.stopped | not) | .name] | join(" ")' stdout)" = 'daily legacy' ] || fail "it lists: $(cat stdout)"
expect 0 "the adoption of an old job" "$new" job adopt legacy
job_shows legacy '.tasks[0].attempts == 1 and .counts.ready == 1' || fail "it has restarted"
"$new" invite --client --name dave 2>/dev/null | env -u SHOAL_DATA "$new" login --as dave >/dev/null || fail "dave cannot log in"
expect 0 "the next revocation" "$new" client revoke dave
grep -q '^job daily of pool default continues' stdout && ! grep -q legacy stdout || fail "it lists: $(cat stdout)"

# --- the old schedule on the new agent ---

"$new" agent drain elder >/dev/null 2>&1 || fail "cannot drain the old agent"
store code/run.sh 'exit 9'
expect 0 "its run with the same data, and the program that it has signed" "$new" job run daily --wait 60s
holds out/daily monday
store in/today tuesday
refused 126 'in/today was replaced.*add the job again' "its run with other data" "$new" job run daily --wait 60s
store code/run.sh 'cat in/today >out/daily'
expect 0 "its remedy" "$new" job add "$@"
store in/today wednesday
expect 0 "the next run" "$new" job run daily --wait 60s
holds out/daily wednesday
stop_agents
