#!/bin/sh
# 'shoal run' and 'shoal job' as a submitter uses them, with one node and two agents.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1"
cd "$work" || exit 1
exec </dev/null

# --- keys and arguments, before there is a swarm ---

[ "$("$SHOAL" job key)" = "$(cat trust)" ] || fail "a second 'job key' has replaced the key"
[ "$(stat -c %a job.key)" = 600 ] || fail "others can read the secret key"
refused 1 'shoal job key' "a missing key" "$SHOAL" run --key absent -- true
refused 1 'not a job key' "the public line in place of the key" "$SHOAL" run --key trust -- true
refused 2 'after --' "a command without --" "$SHOAL" run true
refused 2 'takes a number of cores' "a decimal comma" "$SHOAL" run --cpus 1,5 -- true
refused 2 "prefix without '" "a pattern as a grant" "$SHOAL" run --grant 'app/*' -- true
printf 'a\nb\na\n' >twice
refused 2 'as an argument' "{} in a shell script" "$SHOAL" run --each twice -- sh -c 'echo {}'
refused 2 'only with --template' "{.} without its option" "$SHOAL" run --each twice -- echo '{.}'
printf 'a\n$(id)\n' >code
refused 2 'line 2 .* as code' "code for flock" "$SHOAL" run --each code -- flock F -c 'echo {}'
refused 2 'line 2 .* as code' "code after an option of bash" "$SHOAL" run --each code -- bash --rcfile F -c 'echo {}'
refused 2 'lines 1 and 3' "two tasks with one output" "$SHOAL" run --each twice --out 'res/{}' -- true
echo ../x >climbs
refused 2 'line 1 of the list' "an item that leaves the directory" "$SHOAL" run --each climbs --in 'data/{}' -- true
refused 2 "hour '25'" "an invalid schedule" "$SHOAL" job add x --cron '0 25 * * *' -- true
refused 2 'unknown time zone' "an unknown zone" "$SHOAL" job add x --cron @daily --time-zone Mars/Olympus -- true
refused 2 'count cannot be used with --cron' "a count of a schedule" "$SHOAL" job add x --cron @daily --count 2 -- true

printf '\357\273\277# saved on Windows\r\n\357\273\277%s\r\n' "$("$SHOAL" job key)" >trust
found 1 --arcs 4
expect 75 "a job without an agent" "$SHOAL" run --wait 10ms -- true
complains 'the pool has no agent'
"$SHOAL" sse-key add sse.keys first >/dev/null || fail "cannot make a master key"
export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
start_agent ant --cpus 2 --label gpu
unset SHOAL_S3_SSE_KEYS_FILE
start_agent bee --cpus 1

# --- one command ---

expect 3 "the status and both streams come back" "$SHOAL" run -- sh -c 'echo out; printf err >&2; exit 3'
prints 'out\n'
[ "$(cat stderr)" = err ] || fail "standard error is: $(cat stderr)"
expect 138 "a signal" "$SHOAL" run -- sh -c 'kill -USR1 $$'
refused 127 'no-such-program' "an unknown command" "$SHOAL" run -- no-such-program
refused 127 'or use sh -c' "a command line as one word" "$SHOAL" run -- 'echo hi'
printf '#!/bin/sh\r\necho hi\r\n' >"$shared/windows.sh"
printf '#!/no/such/shell\n' >"$shared/foreign.sh"
chmod 755 "$shared/windows.sh" "$shared/foreign.sh"
refused 127 'Windows line endings' "a script with CRLF" "$SHOAL" run -- "$shared/windows.sh"
refused 127 'interpreter .* is missing' "a script without its interpreter" "$SHOAL" lock x -- "$shared/foreign.sh"
COPIED='a b' expect 0 "--on and --env" "$SHOAL" run --on gpu --env COPIED --env SET=c=d -- printenv SHOAL_AGENT COPIED SET
prints 'ant\na b\nc=d\n'
random_file noise 1500000
expect 0 "binary standard input and output" "$SHOAL" run -- cat <noise
cmp -s noise stdout || fail "the bytes have changed"
expect 0 "a command that reads only a part of its input" sh -c 'yes | "$1" run -- head -n 1' sh "$SHOAL"
prints 'y\n'
! "$SHOAL" ls -r jobs/ | grep /stdin/ || fail "standard input stays in the swarm"
expect 0 "--all" "$SHOAL" run --all -- printf 'one\n\033two'
[ "$(sort stdout | paste -sd ,)" = 'ant: \u001btwo,ant: one,bee: \u001btwo,bee: one' ] || fail "--all: $(cat stdout)"
expect 1 "--all with one failure" "$SHOAL" run --all -- sh -c '[ "$SHOAL_AGENT" = ant ]'
complains 'failed on bee: exit status 1'
expect 4 "--json" "$SHOAL" run --json -- sh -c 'echo hi; exit 4'
[ "$(jq -sc '[.[].event, .[1].value, .[2].tasks[0].exit_status]' stdout)" = '["submitted","output","finished","hi\n",4]' ] ||
    fail "--json: $(cat stdout)"

mkfifo keyboard
env --default-signal=INT "$SHOAL" run --name talk -- sh -c \
    'trap "echo bye; exit" TERM; read -r word; echo "got $word"; sleep 600 & wait' <keyboard >talk.out 2>talk.log &
talk=$! pids="$pids $!"
exec 3>keyboard
echo hello >&3
wait_for 30 "input and output stream while the command runs" grep -qx 'got hello' talk.out
signal INT "$talk"
wait "$talk"
[ $? -eq 130 ] && grep -qx bye talk.out && job_shows talk '.state == "stopped"' || fail "Ctrl-C: $(cat talk.out)"
exec 3>&-
ok "Ctrl-C ends the remote command"
"$SHOAL" run --name endless -- sh -c 'while echo y; do sleep 0.05; done' | head -n 1 >/dev/null
job_shows endless '.state == "stopped"' || fail "a closed pipe has not stopped the job"

# --- lists ---

printf '\357\273\277$(touch %s/run); `x`\r\n\r\n  "a b" \r\n{}*\r\n' "$shared" >list
expect 0 "items stay text, in order" "$SHOAL" run --each list -- echo '<{}>'
prints "<\$(touch $shared/run); \`x\`>\n<\"a b\">\n<{}*>\n"
echo 'R&D' >list
expect 0 "-c of a program that is no interpreter" "$SHOAL" run --each - -- echo -c 'user.name=Team {}' <list
[ "$(cat stdout)" = '-c user.name=Team R&D' ] || fail "the item has changed: $(cat stdout)"
complains 'warning: line 1'
printf ' a\nb\0c\0' >list
expect 0 "--null" "$SHOAL" run --each - --null -- echo '<{}>' <list
prints '< a\nb>\n<c>\n'
"$SHOAL" bucket create safe sse=default && echo secret | SHOAL_S3_SSE_KEYS_FILE=sse.keys "$SHOAL" put - safe/in &&
    "$SHOAL" bucket set safe sse=off || fail "cannot store an encrypted input"
refused 1 'server-side encryption' "an encrypted input without the key" "$SHOAL" run --in safe/in -- true
expect 0 "an agent decrypts an input, and keeps its keys" env SHOAL_S3_SSE_KEYS_FILE=sse.keys \
    "$SHOAL" run --on gpu --in safe/in -- sh -c 'cat safe/in && ! env | grep SSE'
prints 'secret\n'
! "$SHOAL" run --on bee --out safe/in -- sh -c 'echo plain >safe/in' 2>"$work/stderr" || fail "an output replaced an object"
complains 'plain text would replace'
echo 7 | "$SHOAL" put - data/good >/dev/null && echo x | "$SHOAL" put - data/bad >/dev/null || fail "cannot store inputs"
printf 'good\nabsent\n' >list
refused 3 'line 2 of the list: the input data/absent' "a missing input" "$SHOAL" run --each list --in 'data/{}' -- true
printf 'bad\ngood\n' >list
expect 1 "a bad input is tried only as often as --tries says" "$SHOAL" run --name double --each list --tries 2 \
    --in 'data/{}' --out 'res/{}' -- sh -c 'echo "$1 $SHOAL_TRY"; expr 2 \* "$(cat "data/$1")" >"res/$1"' sh {}
prints 'bad 2\ngood 1\n'
complains 'line 1 \(bad\) failed on'
[ "$("$SHOAL" ls res/)" = res/good ] && [ "$("$SHOAL" cat res/good)" = 14 ] || fail "outputs: $("$SHOAL" ls res/)"
expect 0 "logs have every attempt" "$SHOAL" job logs double
prints '0: bad 1\n0: bad 2\n1: good 1\n'
refused 3 'has no task 2' "the log of a task that does not exist" "$SHOAL" job logs double --task 2
refused 1 'res/none' "a missing output" "$SHOAL" run --out res/none -- true

# --- why no agent fits ---

"$SHOAL" run --detach --name big --on gpu --cpus 3 -- true >/dev/null || fail "cannot submit"
job_shows big '.state == "pending" and (.agents[0].reason | test("CPU|core"; "i")) and (.agents[1].reason | test("gpu"))' ||
    fail "the reasons are: $(job_json big .agents)"
"$SHOAL" job show big | grep -q '^bee  *no: .*gpu' || fail "the table has no reasons"
"$SHOAL" job key --key other.key >/dev/null 2>&1
expect 75 "a key that no agent trusts" "$SHOAL" run --key other.key --wait 10ms -- touch "$shared/run"
complains 'agent bee: .*trust'
[ ! -e "$shared/run" ] || fail "text or an untrusted job has run"
expect 75 "a wait with a limit" "$SHOAL" job wait big --wait 10ms
complains 'agent bee: .*gpu'
expect 75 "agents serve only their pool" "$SHOAL" run --pool other --wait 10ms -- true
complains 'the pool has no agent'
refused 4 big "a name that is in use" "$SHOAL" run --name big -- true
refused 4 'no running task' "a move of a pending job" "$SHOAL" job move big

# --- services and periodic jobs ---

expect 0 "a service" "$SHOAL" job add pair --count 2 --wait 60s -- sh -c 'echo "rank $SHOAL_RANK of $SHOAL_COUNT"
    exec sleep 600'
"$SHOAL" job logs -f pair >follow.out 2>follow.log &
follower=$! pids="$pids $!"
refused 2 'choose one with --task' "an ambiguous move" "$SHOAL" job move pair
expect 0 "a periodic job" "$SHOAL" job add tick --cron '@every 1s' -- sh -c 'echo tock; exit 5'
refused 5 'exit status 5' "wait returns the status of its next run" "$SHOAL" job wait tick --wait 60s
"$SHOAL" job logs tick | grep -qE '^[0-9]+: tock$' || fail "a periodic job has no log"
expect 0 "editing a schedule" "$SHOAL" job add tick --json --cron '30 5 29 2 *' --time-zone Asia/Kolkata -- true
jq -e '.next | endswith("-02-29T00:00:00Z")' stdout >/dev/null || fail "the next run is: $(jq .next stdout)"
await_job tick "the last tick has ended" '.counts.pending + .counts.running == 0'
expect 0 "a run outside the schedule" "$SHOAL" job run tick --wait 60s
refused 4 'no schedule' "a run of a service" "$SHOAL" job run pair
refused 4 'no service' "a restart of a schedule" "$SHOAL" job restart tick
[ "$("$SHOAL" job ls | awk '$1 == "pair" {print $2, $3, $4} END {print NR}' | paste -sd ,)" = 'service running 2/2,7' ] ||
    fail "the list is: $("$SHOAL" job ls)"
expect 0 "stop" "$SHOAL" job stop --json pair
jq -e '.state == "stopped" and .counts.running == 0' stdout >/dev/null || fail "stop has returned early"
wait "$follower" && [ "$(sort follow.out | paste -sd ,)" = '0: rank 0 of 2,1: rank 1 of 2' ] || fail "-f: $(cat follow.out)"
expect 0 "the log of one task outlives it" "$SHOAL" job logs pair --task 1
prints 'rank 1 of 2\n'
for job in pair tick big; do
    "$SHOAL" job rm --json "$job" | jq -e .removed >/dev/null || fail "cannot remove $job"
done
refused 3 'no job named pair' "a removed job" "$SHOAL" job logs pair
! "$SHOAL" ls -r jobs/ | grep /pair/ || fail "the files of a removed job remain"
stop_agents
