#!/bin/sh
# Jobs on four machines, which are network namespaces: machines 1 to 3 have nodes, and 1, 2 and 4 have agents. The agent on
# machine 4 and the submitter are remote clients. Agents and nodes are killed, frozen and cut off meanwhile.
#
# TASKS sets the size of the batch (default 300). PARTS may name some of: commands drain service counter batch.
# MACHINE_LOSS=1 also cuts off an instance of the service, and reports the calls that fail until its lease has expired.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"

TASKS=${TASKS:-300}
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1
exec </dev/null

# --- machines; number N has the address 10.79.0.N ---

add_machine() { # N
    : >"$work/net$1"
    unshare --net="$work/net$1" true && ip link add "link$1" type veth peer name eth0 netns "$work/net$1" &&
        ip link set "link$1" master lan up &&
        nsenter --net="$work/net$1" sh -c "ip link set lo up && ip addr add 10.79.0.$1/24 dev eth0 && ip link set eth0 up"
}

at_end() {
    remove_agent_cgroups
    umount "$work"/net? 2>/dev/null
}

on_machine_of() { # N|agentN COMMAND...
    local machine=${1#agent}
    shift
    exec nsenter --net="$work/net$machine" "$@"
}

launch() { # N [ARGUMENT...]
    local node=$1
    shift
    : >"$work/$node.out"
    on_machine_of "$node" "$SHOAL" node -d "$work/$node" --listen "10.79.0.$node:7440" --host "machine$node" "$@" \
        >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

boot_agent() { # agentN
    local swarm="--data=$work/${1#agent}"
    [ "$1" != agent4 ] || swarm=--swarm=default
    start_agent "$1" "$swarm" --address "10.79.0.${1#agent}" --cpus 2 --ttl 2s
}

lacks_agent() { # NAME
    "$SHOAL" agent ls --json | jq -e --arg name "$1" 'all(.[]; .name != $name)' >/dev/null
}

has_lines() { # FILE COUNT [PATTERN]
    [ -f "$1" ] && [ "$(grep -c -- "${3:-}" "$1")" -ge "$2" ]
}

# --- every command, across machines ---

part_commands() {
    local runner
    expect 0 "--all" "$SHOAL" run --all -- sh -c 'ip -o -4 addr show dev eth0 | grep -o "10\.79\.0\.[0-9]*" | head -n 1'
    [ "$(sort stdout | paste -sd ,)" = 'agent1: 10.79.0.1,agent2: 10.79.0.2,agent4: 10.79.0.4' ] || fail "$(cat stdout)"
    echo hello >greeting
    expect 7 "a command on the machine without a node" "$SHOAL" run --on agent4 -- sh -c 'tr a-z A-Z; exit 7' <greeting
    prints 'HELLO\n'
    expect 0 "a periodic job" "$SHOAL" job add dump --cron '@every 1s' --on agent4 --out dumps/last -- touch dumps/last
    expect 0 "its next run" "$SHOAL" job wait dump --wait 60s
    "$SHOAL" job ls | grep -q '^dump  *periodic' && "$SHOAL" job stop dump && "$SHOAL" job rm dump &&
        "$SHOAL" stat dumps/last >/dev/null || fail "the periodic job has left no output, or cannot be removed"

    "$SHOAL" run --name once --on agent4 -- sh -c 'echo started | tee -a "$1"; sleep 600' sh "$shared/once" >once.out 2>stderr &
    runner=$! pids="$pids $!"
    wait_for 60 "the command starts" has_lines once.out 1
    kill_agent agent4
    wait "$runner"
    [ $? -eq 8 ] || fail "a lost agent does not give status 8"
    complains 'was lost on agent4'
    boot_agent agent4
    expect 0 "a log outlives its agent" "$SHOAL" job logs once
    prints 'started\n'
}

# --- evictions are neither results nor tries ---

part_drain() {
    local round agent
    "$SHOAL" run --detach --name evicted --tries 2 --out drain/result -- sh -c \
        'trap "exit 0" TERM; echo early >drain/result; echo "$SHOAL_AGENT" >>"$1/starts"
         until [ -e "$1/finish" ]; do sleep 0.05; done; echo complete >drain/result' sh "$shared" >/dev/null || fail "cannot submit"
    for round in 1 2 3; do
        wait_for 60 "attempt $round starts" has_lines "$shared/starts" "$round"
        agent=$(tail -n 1 "$shared/starts")
        "$SHOAL" agent drain "$agent" --force >/dev/null && "$SHOAL" agent drain "$agent" --cancel >/dev/null ||
            fail "cannot drain $agent"
        ! "$SHOAL" stat drain/result >/dev/null 2>&1 || fail "an evicted attempt has published its output"
    done
    touch "$shared/finish"
    expect 0 "three evictions use none of two tries" "$SHOAL" job wait evicted --wait 60s
    [ "$("$SHOAL" cat drain/result)" = complete ] && job_shows evicted '.tasks[0] | .failures == 0 and .evictions == 3' ||
        fail "an attempt that exited with 0 on the signal has counted: $(job_json evicted .tasks)"
}

# --- a service under a client's calls ---

add_web() { # VERSION [OPTION...]
    local version=$1
    shift
    "$SHOAL" job add web --port http --check tcp --check-every 200ms --min-healthy 1s --wait 120s "$@" -- \
        /usr/bin/python3 -S "$shared/job_service.py" serve "$version" "$shared" >/dev/null || fail "web $version is not ready"
}

passing() { # prints the addresses in service discovery
    "$SHOAL" service ls --json web | jq -r '.[] | select(.state == "passing") | .address'
}

has_passing() { # COUNT
    [ "$(passing | wc -l)" -eq "$1" ]
}

# Reports the calls since the previous report, once the client has made some more.
report_calls() { # WHAT
    wait_for 60 "the client calls" has_lines calls $(($(wc -l <calls) + 5))
    tail -n "+$((reported + 1))" calls >recent
    reported=$((reported + $(wc -l <recent)))
    ! grep -q unresolved recent || fail "$1: the service had no instance"
    ok "$1: $(grep -c failed recent) of $(wc -l <recent) calls failed"
}

await_replacement() { # AGENT
    await_job web "the instance of $1 is replaced" ".counts.ready == 3 and all(.tasks[]; .agent != \"$1\")"
    wait_for 60 "three instances are listed" has_passing 3
}

part_service() {
    local caller drain victim reported=0
    install -m 644 "$e2e/job_service.py" "$shared"
    add_web v1 --count 3
    job_shows web '[.tasks[].agent] | unique | length == 3' || fail "the instances are not spread: $(job_json web .tasks)"
    python3 "$e2e/job_service.py" call "$SHOAL" web >calls 2>caller.log &
    caller=$! pids="$pids $!"
    wait_for 60 "the client calls" has_lines calls 5 v1

    kill_agent agent2
    await_replacement agent2
    report_calls "the death of an agent"
    boot_agent agent2
    if [ -n "${MACHINE_LOSS:-}" ]; then
        ip link set link4 down
        await_replacement agent4
        report_calls "the loss of a machine"
        ip link set link4 up
    fi
    add_web v2 --count 3
    report_calls "a rolling update"
    [ "$(tail -n 3 recent | sort -u)" = v2 ] || fail "the old version still responds"

    add_web v2 --count 1 --grace 120s
    wait_for 60 "one instance is listed" has_passing 1
    victim=$(passing)
    touch "$shared/hold"
    : >"$shared/signalled"
    "$SHOAL" agent drain "$(job_json web '.tasks[] | select(.state == "running") | .agent')" >drain.out 2>drain.log &
    drain=$! pids="$pids $!"
    wait_for 60 "the drained instance is signalled" grep -qxF "$victim" "$shared/signalled"
    ! passing | grep -qxF "$victim" || fail "an instance was signalled while it was listed"
    has_passing 1 || fail "a drain has stopped the only instance before its successor was ready"
    rm "$shared/hold"
    wait "$drain" || fail "the drain has failed"
    report_calls "scaling down, and a drain of the only instance"
    signal TERM "$caller"
    "$SHOAL" job rm web && "$SHOAL" agent drain --cancel "agent$(echo "$victim" | sed 's/.*\.\(.\):.*/\1/')" >/dev/null ||
        fail "cannot remove the service"
}

# --- a job that counts while it is moved ---

has_counted_on() { # AGENT
    tail -n 1 "$shared/counts" 2>/dev/null | grep -q " $1\$"
}

part_counter() {
    local agent
    "$SHOAL" run --detach --name counter --movable -- sh -c '
        n=$(cat "$SHOAL_STATE/n" 2>/dev/null || echo 0) stop=
        trap stop=yes TERM
        while [ -z "$stop" ]; do n=$((n + 1)); echo "$n $SHOAL_AGENT" >>"$1"; sleep 0.02; done
        echo "$n" >"$SHOAL_STATE/n"' sh "$shared/counts" >/dev/null || fail "cannot submit"
    wait_for 60 "the job counts" has_counted_on 'agent.'
    for _ in 1 2 3 4 5; do
        case $(job_json counter '.tasks[0].agent') in
        agent1) agent=agent2 ;;
        agent2) agent=agent4 ;;
        *) agent=agent1 ;;
        esac
        "$SHOAL" job move counter --to "$agent" --wait 60s | grep -q "moved to $agent" || fail "cannot move it to $agent"
        wait_for 60 "the job counts on $agent" has_counted_on "$agent"
    done
    "$SHOAL" job rm counter || fail "cannot remove the job"
    awk '$1 != NR {exit 1}' "$shared/counts" || fail "counts were lost or repeated: $(paste -sd , "$shared/counts")"
    ok "a job counted to $(wc -l <"$shared/counts") through five moves"
}

# --- a batch under faults ---

# Lets the next seventh of the tasks finish, and waits until half of those have started. So every fault meets running tasks.
advance() {
    stage=$((stage + 1))
    touch "$shared/stage$stage"
    wait_for $((120 + TASKS / 10)) "the batch reaches stage $stage" has_lines "$shared/ran" $(((2 * stage - 1) * TASKS / 14))
}

cause_faults() {
    advance
    kill_agent agent1
    boot_agent agent1
    advance
    signal STOP "$(agent_pid agent2)"
    wait_for 60 "the frozen agent is lost" lacks_agent agent2
    advance
    signal CONT "$(agent_pid agent2)"
    ip link set link4 down
    wait_for 60 "the cut-off agent is lost" lacks_agent agent4
    ip link set link4 up
    advance
    kill_nodes 1
    advance
    start 1
    await_healthy 1 3
    signal STOP "$(pid_of 3)"
    advance
    signal CONT "$(pid_of 3)"
    ip link set link2 down
    touch "$shared/stage7"
    wait_for 60 "the agent of the cut-off node is lost" lacks_agent agent2
    ip link set link2 up
}

part_batch() {
    local runner since item stage=0
    mkdir data
    seq "$TASKS" >list
    for item in $(seq "$TASKS"); do
        echo $((item * 7)) >"data/$item"
    done
    "$SHOAL" put -r data data/ >/dev/null && shoal 1 bucket create res versions=10 keep=1d >/dev/null || fail "cannot store inputs"
    since=$(now)
    touch "$shared/stage0"
    "$SHOAL" run --name batch --each list --in 'data/{}' --out 'res/n/{}' --tries 3 -- sh -c '
        echo "$1" >>"$2/ran"
        until [ -e "$2/stage$((($1 * 7 + $3 - 1) / $3))" ]; do sleep 0.05; done
        read -r n <"data/$1" && echo "$((n * n))" >"res/n/$1" && echo "$1"' sh {} "$shared" "$TASKS" >batch.out 2>batch.log &
    runner=$! pids="$pids $!"
    cause_faults
    wait_for $((120 + TASKS / 10)) "the batch ends" gone "$runner"
    wait "$runner" || fail "the batch has failed"
    ok "$TASKS tasks in $(wc -l <"$shared/ran") attempts and $((($(now) - since) / 100)) s"
    cmp -s list batch.out || fail "the output has not one line for each task, in order: $(diff list batch.out | head)"
    "$SHOAL" get -r res/n/ results >/dev/null || fail "cannot fetch the outputs"
    for item in $(seq "$TASKS"); do
        read -r n <"results/$item" && [ "$n" -eq $((item * item * 49)) ] || fail "output $item is missing or wrong"
    done
    [ "$("$SHOAL" ls --versions res/n/ | wc -l)" -eq "$TASKS" ] || fail "an output was published twice"
    ok "every output is right, and was published once"

    await_healthy 1 3
    cp "$shared/ran" ran.before
    stop_agents
    rm -r agent4
    boot_agent agent4
    expect 0 "a new agent runs a later job" "$SHOAL" run -- true
    cmp -s "$shared/ran" ran.before && job_shows batch '.state == "succeeded"' || fail "a finished batch has run again"
}

ip link add lan type bridge && ip addr add 10.79.0.100/24 dev lan && ip link set lan up || skip 'bridges are not available'
for machine in 1 2 3 4; do
    add_machine "$machine" || fail "cannot create machine $machine"
done
swarm 3 --arcs 8
"$SHOAL" login "$(shoal 1 invite --client)" >/dev/null || fail "cannot log in"
for agent in agent1 agent2 agent4; do
    boot_agent "$agent"
done
for part in ${PARTS:-commands drain service counter batch}; do
    "part_$part"
done
[ ! -e "$shared/once" ] || ! has_lines "$shared/once" 2 || fail "a lost command was retried without --tries"
stop_agents
