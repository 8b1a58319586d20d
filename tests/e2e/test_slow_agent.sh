#!/bin/sh
# An agent under faults: forged jobs, its own death, and a swarm that takes no output.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1"
cd "$work" || exit 1
exec </dev/null
found 1 --arcs 4

# --- forged jobs ---

submit() { # NAME [OPTION...]: its command appends a word to $shared/ran
    local name=$1
    shift
    "$SHOAL" run --detach --name "$name" "$@" -- sh -c 'echo "$1" >>"$2/ran"' sh "honest-$name" "$shared" >/dev/null &&
        "$SHOAL" kv get jobs/default "job/$name/spec" >"$name.spec" || fail "cannot submit $name"
}
forge() { # NAME, with the record on standard input
    "$SHOAL" kv put jobs/default "job/$1/spec" >/dev/null || fail "cannot write the record of $1"
}
is_refused() { # NAME PATTERN
    await_job "$1" "the job $1 is not refused with '$2'" "(.agents[0].reason // .tasks[0].message // \"\") | test(\"$2\")"
    ok "refused: $1"
}

submit expired --expires 1s
submit altered
sed 's/honest/forged/' altered.spec | forge altered
submit unsigned
python3 -c 'import sys; r = sys.stdin.buffer.read(); at = r.rindex(b"\x58\x40", 0, len(r) - 63) + 2
sys.stdout.buffer.write(r[:at] + bytes(64) + r[at + 64:])' <unsigned.spec | forge unsigned
submit replayed
sleep 1 # the job's lifetime
start_agent ant --ttl 5s
expect 0 "an honest job" "$SHOAL" job wait replayed --wait 60s
is_refused altered signature
is_refused unsigned signature
await_job expired "the expired job does not end" '.state != "pending" and .state != "succeeded"'
"$SHOAL" job rm replayed >/dev/null || fail "cannot remove the job"
stop_agents
start_agent ant --ttl 5s
forge replayed <replayed.spec
is_refused replayed 'replay|already|before|older'
expect 0 "a later job" "$SHOAL" run -- true
[ "$(cat "$shared/ran")" = honest-replayed ] || fail "these have run: $(cat "$shared/ran")"

# --- no process outlives its agent's lease ---

# The job's processes hold a lock on $shared/NAME, and ignore the stop signal.
hold() { # NAME [OPTION...]
    local name=$1
    shift
    "$SHOAL" run --detach --name "$name" --grace 100ms "$@" -- sh -c \
        'trap "" TERM; exec 9>"$1"; flock 9; setsid sleep 600 & echo $PPID >"$1.monitor"; wait' sh "$shared/$name" \
        >/dev/null || fail "cannot submit $name"
    wait_for 60 "$name starts" test -s "$shared/$name.monitor"
}
has_ended() { # NAME
    [ ! -e "$shared/$1" ] || flock -n 9 9<"$shared/$1"
}
parent_of() { # PID
    sed -n 's/^PPid:\t//p' "/proc/$1/status"
}

hold runner
kill -KILL "$(parent_of "$(parent_of "$(cat "$shared/runner.monitor")")")"
await_job runner "the attempt of a killed runner does not end" '.state == "failed"'
has_ended runner || fail "the attempt has ended before its processes"
ok "a killed runner fails its attempt"

hold suspended --tries 2
signal STOP "$(agent_pid ant)"
wait_for 60 "the job of a suspended agent is killed" has_ended suspended
signal CONT "$(agent_pid ant)"
await_job suspended "it does not start again, or has used a try" '.tasks[0] | .attempts == 2 and .failures == 0'
"$SHOAL" job rm suspended >/dev/null || fail "cannot remove that job"
ok "a task that may be repeated ends with the lease of its suspended agent"

hold plain
hold repeated --tries 2
"$SHOAL" run --detach --name late --cpus 0.1 --out res/late -- sh -c \
    'touch "$1/up" res/late; until [ -e "$1/down" ]; do sleep 0.05; done' sh "$shared" >/dev/null || fail "cannot submit"
wait_for 60 "the job with an output starts" test -e "$shared/up"
stop_node 1
touch "$shared/down"
wait_for 60 "a job that may be repeated is killed without its node" has_ended repeated
start 1
await_job repeated "it does not start again, or has used a try" '.tasks[0] | .attempts == 2 and .failures == 0'
! has_ended plain && job_shows plain '.state == "running"' || fail "a plain job has not outlasted the outage"
expect 0 "a job that has ended during the outage" "$SHOAL" job wait late --wait 60s
"$SHOAL" job rm repeated >/dev/null && "$SHOAL" job rm plain >/dev/null || fail "cannot remove those jobs"
ok "an outage of the node uses no try, and stops no plain job"

setpriv --reuid nobody --clear-groups sleep 600 &
stranger=$! pids="$pids $!"
hold orphan --grant app/
if [ -e ant/cgroup ]; then # this is the state after a kill of all the agent's processes
    hold abandoned
    monitor=$(cat "$shared/abandoned.monitor")
    backstop=$(parent_of "$monitor")
    runner=$(parent_of "$backstop")
    kill -STOP "$(agent_pid ant)" "$runner" "$backstop" "$monitor"
    kill -KILL "$runner" "$backstop" "$monitor"
fi
kill_agent ant
wait_for 60 "the job of a killed agent is stopped" has_ended orphan
[ ! -e ant/cgroup ] || ! has_ended abandoned || fail "the test has left no process for the next agent"
start_agent ant --ttl 5s
has_ended abandoned || fail "a process of the previous agent still runs"
running "$stranger" || fail "the agent has killed another process of the jobs' user"
has_no_attempts() { # The runner of the orphan may still be ending.
    [ -z "$(ls ant/attempts)" ]
}
until_true 60 has_no_attempts || fail "old attempts remain: $(ls ant/attempts)"
! "$SHOAL" client ls | grep job.orphan | grep -v revoked || fail "the credentials of the killed job remain"
ok "a restart leaves no orphan, and kills no stranger"

# --- health checks, discovery and state ---

# On its stop signal, the service records whether discovery still lists it.
cp "$SHOAL" "$shared/shoal"
touch "$shared/healthy"
"$SHOAL" job add web --port http --grant web --movable --wait 60s --check-every 100ms \
    --check "id -un >$shared/checker; [ -e $shared/healthy ]" -- sh -c '
    trap "$1/shoal service resolve web; echo \$? >$1/resolved; exit" TERM
    ln -s /etc/shadow "$SHOAL_STATE/link-$SHOAL_TOKEN"; find "$SHOAL_STATE" -type l >"$1/links"; sleep 600 & wait' sh "$shared" \
    >/dev/null || fail "the service does not become ready"
is_listed() {
    "$SHOAL" service resolve web 2>/dev/null | grep -q '^127\.0\.0\.1:'
}
is_unlisted() {
    ! is_listed
}
is_listed || fail "a ready instance is not listed"
rm "$shared/healthy"
wait_for 30 "an unhealthy instance leaves discovery" is_unlisted
touch "$shared/healthy"
wait_for 30 "it returns when it is healthy" is_listed
stop_agents
[ "$(cat "$shared/resolved")" -eq 3 ] || fail "the instance was signalled while it was listed"
start_agent ant
expect 0 "a service is checked, and leaves discovery before its signal" "$SHOAL" job wait web --wait 60s
wait_for 30 "the check runs as the job's user" grep -qx nobody "$shared/checker"
has_both_links() {
    [ "$(wc -l <"$shared/links")" -ge 2 ]
}
wait_for 30 "links in the state directory come back as links" has_both_links
"$SHOAL" job rm web >/dev/null || fail "cannot remove the service"

start_agent bee
"$SHOAL" run --detach --name locked --movable -- sh -c 'mkdir -m 0 "$SHOAL_STATE/closed"; touch "$1/closed"; exec sleep 600' \
    sh "$shared" >/dev/null || fail "cannot submit"
wait_for 60 "the movable job starts" test -e "$shared/closed"
refused 1 'without its latest state: .*tar' "a move whose state cannot be stored" "$SHOAL" job move locked --wait 60s
"$SHOAL" job rm locked >/dev/null || fail "cannot remove that job"

# This stands in for systemd.
python3 -c 'import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1])
while not s.recv(100).startswith(b"EXTEND_TIMEOUT_USEC="): pass' "$work/notify" &
systemd=$! pids="$pids $!"
wait_for 30 "the socket exists" test -S notify
NOTIFY_SOCKET=$work/notify start_agent cat
signal TERM "$(agent_pid cat)"
wait_for 30 "a stopping agent extends the timeout of its unit" gone "$systemd"

# --- output ---

mkfifo unread
"$SHOAL" run -- sh -c 'head -c 8000000 /dev/zero; touch "$1/written"' sh "$shared" >unread &
exec 3<unread
wait_for 60 "a job finishes while nobody reads its output" test -e "$shared/written"
[ "$(wc -c <&3)" -eq 8000000 ] || fail "its output is incomplete"
exec 3<&-
ok "an unread pipe does not freeze the job"

# It writes more than the spool holds while the node is suspended.
"$SHOAL" job add flood --wait 60s -- sh -c 'echo first; until [ -e "$1/go" ]; do sleep 0.05; done
    head -c 80000000 /dev/zero; echo last; touch "$1/flooded"; exec sleep 600' sh "$shared" >/dev/null || fail "no service"
signal STOP "$(pid_of 1)"
touch "$shared/go"
until_true 60 test -e "$shared/flooded"
flooded=$?
signal CONT "$(pid_of 1)"
[ "$flooded" -eq 0 ] || fail "an unreachable swarm has frozen the service"
"$SHOAL" job stop flood >/dev/null || fail "cannot stop the service"
[ "$("$SHOAL" job logs flood --task 0 2>flood.err | tr -d '\0' | xargs)" = 'first last' ] || fail "the log lacks an end"
grep -q 'bytes of output are missing' flood.err || fail "the gap in the log is not reported: $(cat flood.err)"
ok "a service outlasts an outage, and loses only its oldest output"
stop_agents
