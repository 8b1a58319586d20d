#!/bin/sh
# test_slow_agent_restarts.sh [TASKS] [SECONDS]: a list of TASKS (default 180), two services and a command run through a rolling
# restart of three nodes and their agents. The disk of agent 3 is full, and each node is down for SECONDS (default 0).
# No task may fail or start twice, and no process may be restarted.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
tasks=${1:-180} outage=${2:-0} stages=9
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1
exec </dev/null

at_end() {
    remove_agent_cgroups
    umount -l "$work/agent3" 2>/dev/null
}

boot_agent() { # N
    start_agent "agent$1" --data "$work/$1" --cpus 4
}

has_lines() { # FILE COUNT [PATTERN]
    [ -f "$1" ] && [ "$(grep -c -- "${3:-}" "$1")" -ge "$2" ]
}

agent3_is() { # STATE
    [ "$("$SHOAL" agent ls --json | jq -r '.[] | select(.name == "agent3") | .state')" = "$1" ]
}

# Lets the next part of the list finish, and waits until a third of it has started. So each restart meets tasks in all phases.
advance() {
    stage=$((stage + 1))
    touch "$shared/stage$stage"
    wait_for $((60 + tasks / 10)) "the list reaches stage $stage" \
        has_lines "$shared/ran" $(((3 * stage - 2) * tasks / (3 * stages)))
}

mkdir agent3 && mount -t tmpfs -o size=8M,nr_inodes=200,mode=711 none agent3 || skip 'cannot mount a small disk'
swarm 3 --arcs 8
"$SHOAL" login "$(shoal 1 invite --client)" >/dev/null || fail "cannot log in"
for n in 1 2 3; do
    boot_agent "$n"
done

serve='echo $$ >>"$1/$SHOAL_JOB"; until [ -e "$1/end" ] && [ "$SHOAL_JOB" = once ]; do sleep 0.2; done; echo complete'
"$SHOAL" job add web --count 3 --port http --wait 60s -- sh -c "$serve" sh "$shared" >/dev/null &&
    "$SHOAL" job add single --exclusive --wait 60s -- sh -c "$serve" sh "$shared" >/dev/null || fail "a service does not start"
"$SHOAL" run --data "$work/1" --name once --on agent1 -- sh -c "$serve" sh "$shared" >once.out 2>once.log &
once=$! pids="$pids $!"
wait_for 60 "the command starts" has_lines "$shared/once" 1

mkdir agent3/filler
cat /dev/zero >agent3/filler/bytes 2>/dev/null
seq -f agent3/filler/%g 200 | xargs touch 2>/dev/null

seq "$tasks" >list
"$SHOAL" run --name list --each list --out 'res/{}' -- sh -c '
    echo "$1" >>"$2/ran"
    until [ -e "$2/stage$((($1 * $4 + $3 - 1) / $3))" ]; do sleep 0.05; done
    echo "$1" >"res/$1" && echo "$1"' sh {} "$shared" "$tasks" "$stages" >list.out 2>list.log &
list=$! pids="$pids $!" stage=0

for n in 1 2 3; do
    advance
    stop_node "$n"
    sleep "$outage"
    start "$n"
    await_healthy "$n" 3
    advance
    signal USR2 "$(agent_pid "agent$n")"
    wait_for 60 "agent $n restarts in place" has_lines "agent$n.out" 2 '^ready:'
    advance
    kill_agent "agent$n"
    boot_agent "$n"
    ! grep 'is in use' "agent$n.log" || fail "agent $n has waited for its old lease"
done

wait_for $((60 + tasks / 10)) "the list ends" gone "$list"
wait "$list" || fail "the list has failed"
cmp -s list list.out || fail "the output has not one line for each task, in order: $(diff list list.out | head)"
sort -n "$shared/ran" | cmp -s list - || fail "a task has started twice"
[ "$("$SHOAL" ls res/ | wc -l)" -eq "$tasks" ] || fail "outputs are missing"
ok "$tasks tasks have succeeded with one try each"

touch "$shared/end"
wait "$once" && [ "$(cat once.out)" = complete ] || fail "the command has not survived"
[ "$(cat "$shared/web" "$shared/single" | wc -l)" -eq 4 ] || fail "an instance was restarted"
cat "$shared/web" "$shared/single" | xargs kill -0 || fail "an instance has ended"
await_job web "the instances are not ready" '.counts.ready == 3'
ok "the services and the command have kept their processes"

expect 0 "agent ls" "$SHOAL" agent ls
grep -q '^agent3 .* broken ' stdout || fail "$(cat stdout)"
complains 'agent agent3 takes no tasks: the disk of .* is full'
rm -r agent3/filler
wait_for 60 "the agent recovers" agent3_is active
expect 0 "it takes tasks again" "$SHOAL" run --on agent3 -- true
stop_agents
[ -z "$(ls agent1/attempts)$(ls agent2/attempts)$(ls agent3/attempts)" ] || fail "an adopted runner has left its workspace"
