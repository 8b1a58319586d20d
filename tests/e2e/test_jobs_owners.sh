#!/bin/sh
# A job never exceeds the present rights of its owner.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1" HOME="$work/home" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1
exec </dev/null

log_in() { # NAME OPTION...
    "$SHOAL" invite --client --name "$@" 2>/dev/null | env -u SHOAL_DATA "$SHOAL" login --as "$1" >/dev/null ||
        fail "$1 cannot log in"
}

as() { # LOGIN COMMAND ARGUMENT...
    local login=$1 command=$2
    shift 2
    "$SHOAL" "$command" -s "$login" "$@"
}

says_line() { # PATTERN: of the standard output
    grep -qE -- "$1" stdout || fail "expected '$1', not: $(cat stdout)"
}

has_grants() { # JOB
    "$SHOAL" client ls | grep -q "^job\.$1\."
}

# add_service LOGIN JOB PREFIX [OPTION...]: it ignores the stop signal, and leaves its credentials.
add_service() {
    local login=$1 job=$2 prefix=$3
    shift 3
    expect 0 "the service $job of $login" as "$login" job add "$job" --grant "$prefix" --grace 1h --wait 60s "$@" -- \
        sh -c 'trap "" TERM; cat "$SHOAL_CREDENTIALS_FILE" >"$1.credentials"; echo up >"$1.up"; exec sleep 600' sh "$shared/$job"
    wait_for 60 "$job runs" test -s "$shared/$job.up"
}

job_writes() { # JOB NAME
    echo x | env -u SHOAL_DATA SHOAL_CREDENTIALS="$(cat "$shared/$1.credentials")" "$SHOAL" put - "$2" >/dev/null 2>&1
}

await_disowned() { # JOB
    await_job "$1" "$1 stops" '.state == "stopped" and .disowned'
}

found 1 --arcs 4
echo data | "$SHOAL" put - hr/pay >/dev/null || fail "cannot store a file"
start_agent north --cpus 4 --address 127.0.0.1
log_in boss --allow admin
log_in intern --prefix jobs/default
for name in bob carol dave; do
    log_in "$name" --prefix jobs/ --prefix hr/ --prefix app/ --prefix service/
done

# --- narrowing ---

add_service bob payroll hr/
add_service bob shop app/
expect 0 "a schedule with an input" as bob job add reader --cron @yearly --in hr/pay -- true
expect 0 "one with an output, in a pool without agents" as bob job add writer --pool other --cron @yearly --out hr/sum -- true
expect 0 "a service that needs no rights" as bob job add plain --wait 60s -- sleep 600
job_shows shop '.owner == "bob" and (.disowned | not)' && job_writes payroll hr/x || fail "the services do not work"

expect 0 "wider rights" "$SHOAL" client set --json bob --allow write
[ "$(jq -c .jobs stdout)" = '[]' ] || fail "they concern jobs: $(cat stdout)"
expect 0 "narrower rights" "$SHOAL" client set bob --allow read --prefix hr/ --write-prefix app/ --write-prefix jobs/
says_line '^stopped job payroll of pool default: its owner bob may no longer grant hr/$'
says_line '^stopped job writer of pool other: its owner bob may no longer write the output hr/sum$'
says_line "shoal job adopt NAME --pool POOL"
[ "$(grep -c '^stopped' stdout)" -eq 2 ] || fail "other jobs were stopped: $(cat stdout)"
! has_grants payroll && ! job_writes payroll hr/x || fail "the stopped service keeps its grant"
await_disowned payroll
job_writes shop app/x && job_shows shop '.tasks[0].attempts == 1' || fail "a service within the rights was disturbed"
expect 0 "a schedule that only reads" "$SHOAL" job run reader --wait 60s
"$SHOAL" job ls | grep -q '^payroll .*its owner lacks rights' || fail "the list does not mark the job"

# --- revocation, while the agent is suspended ---

as bob run --name long --out app/long -- sh -c 'touch app/long "$1"; sleep 600' sh "$shared/long" 2>long.err &
attached=$!
wait_for 60 "a command runs" test -e "$shared/long"
expect 0 "a job that its owner has stopped" as bob job add paused --cron @yearly --out app/x -- true
as bob job stop paused || fail "cannot stop a job"
signal STOP "$(agent_pid north)"
expect 0 "a revocation" "$SHOAL" client revoke --json bob
[ "$(jq -r '[.jobs[] | select(.stopped) | .name] | join(" ")' stdout)" = 'long payroll reader shop writer' ] ||
    fail "it lists: $(cat stdout)"
! has_grants shop && ! job_writes shop app/x || fail "the service of a suspended agent keeps its grant"
signal CONT "$(agent_pid north)"
for job in shop reader long; do
    await_disowned "$job"
done
! wait "$attached" && ! "$SHOAL" stat app/long >/dev/null 2>&1 || fail "the command has succeeded"
job_shows plain '.state == "running"' || fail "a service that needs no rights was stopped"
refused 4 "resume it with 'shoal job adopt'" "a run of a stopped schedule" "$SHOAL" job run reader

"$SHOAL" logout --forget bob >/dev/null || fail "cannot forget a login"
log_in bob --prefix jobs/ --prefix hr/ --prefix app/
job_shows shop '.state == "stopped"' || fail "a new client with the same name has resumed a job"

# --- adoption ---

refused 1 'let an admin adopt it' "an adoption without the rights" as intern job adopt shop
refused 4 'submit it again' "an adoption of an ended command" "$SHOAL" job adopt long
rm "$shared/shop.up"
SHOAL_JOB_KEY=$work/absent expect 0 "an adoption without a job key" as boss job adopt shop --pool default
prints 'adopted job shop; it resumes\n'
wait_for 60 "the service runs again" test -s "$shared/shop.up"
job_writes shop app/x && job_shows shop '.owner == "boss"' || fail "the adopted service does not work"
expect 0 "an adoption on a member" "$SHOAL" job adopt reader
expect 0 "the run of that schedule" "$SHOAL" job run reader --wait 60s
expect 0 "an adoption of a job that was stopped on request" "$SHOAL" job adopt paused
job_shows paused '.state == "stopped"' || fail "it has resumed"

"$SHOAL" job adopt shop >/dev/null || fail "cannot adopt a running service"
expect 0 "the revocation of its former owner" "$SHOAL" client revoke boss
! grep job stdout && job_writes shop app/x || fail "it has stopped the service"

# --- agents find out by themselves ---

add_service carol site app/ --port http
expect 0 "a logout" env -u SHOAL_DATA "$SHOAL" logout carol
complains "job site of pool default stops with this login; an admin resumes it with 'shoal job adopt site --pool default'"
await_disowned site
! has_grants site && ! "$SHOAL" service resolve site >/dev/null 2>&1 || fail "it keeps its grant or its name"

log_in guest --prefix jobs/ --prefix app/ --valid-for 5s
expect 0 "a service of a login that expires" as guest job add trial --grant app/ -- sleep 600
complains 'job trial stops when this login expires'
await_disowned trial
refused 1 'its owner guest was revoked, has expired or has logged out' "a wait for it" "$SHOAL" job wait trial

# An agent whose login may not list clients.
log_in worker --prefix jobs/small --prefix hr/
start_agent limited -s worker --pool small --address 127.0.0.1
expect 0 "a schedule on it" as dave job add tick --pool small --cron '@every 1s' --in hr/pay -- true
expect 0 "its run" "$SHOAL" job wait tick --pool small --wait 60s
env -u SHOAL_DATA "$SHOAL" logout dave >/dev/null 2>&1 || fail "cannot log out"
tick_is_disowned() {
    [ "$("$SHOAL" job show --json tick --pool small | jq .disowned)" = true ]
}
wait_for 60 "that agent stops the schedule" tick_is_disowned

refused 1 'only itself' "a client names another owner" as intern kv put jobs/default job/plain/client x

log_in frank --prefix jobs/ --prefix app/
add_service frank loop app/ --grant jobs/
env -u SHOAL_DATA SHOAL_CREDENTIALS="$(cat "$shared/loop.credentials")" "$SHOAL" job adopt loop >/dev/null 2>&1 ||
    fail "a job cannot adopt itself"
expect 0 "the revocation of its submitter" "$SHOAL" client revoke frank
says_line '^job loop of pool default continues'
expect 0 "the revocation of its own client" "$SHOAL" client revoke "$(job_json loop .owner)"
await_disowned loop

# Without its records, a stopped service would keep its grant for its grace period, whoever is revoked.
log_in erin --prefix jobs/ --prefix app/
has_no_grants() { # JOB
    ! has_grants "$1"
}
add_service erin stopped app/
as erin kv put jobs/default job/stopped/stop '' >/dev/null && as erin kv rm jobs/default job/stopped/client >/dev/null ||
    fail "cannot stop a service and remove its owner"
wait_for 60 "the stopped service loses its grant" has_no_grants stopped
add_service erin removed app/
as erin kv rm jobs/default job/removed/spec >/dev/null || fail "cannot remove a specification"
wait_for 60 "the removed service loses its grant" has_no_grants removed

# Only the loss of rights ends this service before its grace period.
as intern kv rm jobs/default job/shop/client >/dev/null || fail "cannot remove the record of an owner"
await_disowned shop
stop_agents
