#!/bin/sh
# An agent confines its jobs: their user, environment, descriptors, files, credentials and sandbox.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1"
cd "$work" || exit 1
exec </dev/null
found 1 --arcs 4

job() { # [OPTION...] SCRIPT: the last argument is a shell script, which gets $shared as $1
    local count=$#
    while [ "$count" -gt 1 ]; do
        set -- "$@" "$1"
        shift
        count=$((count - 1))
    done
    local script="$1"
    shift
    "$SHOAL" run "$@" -- sh -c "$script" sh "$shared"
}

# --- an agent that could not confine its jobs does not start ---

agent() {
    timeout 60 "$SHOAL" agent --trust trust --dir refused --name refused "$@"
}
refused 2 'never run as root' "root" agent --user 0
refused 2 'never run as root' "root's group" agent --user nobody:0
refused 2 'no user' "an unknown user" agent --user no-such-user
mkdir owned && chown 54321 owned
refused 2 'access to the node' "the node's user" agent --user 54321 -d owned
cp trust owned/
refused 2 'can change the trust file' "a trust file that jobs could replace" agent --user 54321 --trust owned/trust
refused 2 'only root can change' "a directory that jobs could replace" agent --user 54321 --dir owned/agent
refused 2 'line 1' "a secret key in the trust file" agent --user nobody --trust job.key
refused 1 'cannot run /no/bwrap' "--sandbox without bubblewrap" agent --user nobody --sandbox --bwrap /no/bwrap

# This stands in for a bubblewrap that works when the agent starts, and fails later.
cat >bwrap <<EOF
#!/bin/sh
[ ! -e "$shared/broken" ] || { echo 'bwrap: no user namespace' >&2; exit 0; }
exec bwrap "\$@"
EOF
chmod 755 bwrap
on_machine_of() {
    shift
    trap '' USR2
    ulimit -Sn "$(ulimit -Hn)"
    LEAKED=1 exec "$@" 7<trust
}
start_agent ant --bwrap "$work/bwrap"
refused 2 'another agent' "two agents in one directory" agent --user nobody --dir ant
has_feature() {
    [ "$("$SHOAL" agent ls --json | jq --arg name "$1" 'any(.[0].features[]; . == $name)')" = true ]
}

# --- the process ---

expect 0 "the user, and no privileges" "$SHOAL" run -- grep -E '^(Uid|Sig(Blk|Ign)|Cap(Prm|Eff|Amb)|NoNewPrivs):' /proc/self/status
user=$(id -u nobody) none=0000000000000000
[ "$(cut -f 2- stdout | xargs)" = "$user $user $user $user $none $none $none $none $none 1" ] || fail "$(cat stdout)"
expect 0 "only the standard descriptors" "$SHOAL" run -- ls /proc/self/fd
prints '0\n1\n2\n3\n' # the last is that of ls
echo word >word
expect 0 "which it can open by name" job 'cat /dev/stdin >/dev/stdout; : >/dev/stderr' <word
prints 'word\n'
expect 0 "the agent's limit on descriptors" job 'ulimit -Sn; ulimit -Hn'
prints "$(ulimit -Hn)\n$(ulimit -Hn)\n"
expect 0 "2,000 open files" job 'paste $(yes /dev/null | head -n 2000)'
expect 0 "a clean environment" "$SHOAL" run --env SHOAL_RANK=7 --env LANG=C --port web -- env
[ "$(grep -v '^SHOAL_' stdout | cut -d = -f 1 | sort | xargs)" = 'HOME LANG PATH PORT TMPDIR USER' ] &&
    [ "$(grep -E '^(LANG|SHOAL_(RANK|COUNT|DATA))=' stdout | sort | xargs)" = 'LANG=C SHOAL_COUNT=1 SHOAL_RANK=0' ] &&
    grep -qE '^SHOAL_PORT_WEB=[0-9]+$' stdout || fail "$(cat stdout)"
cp "$SHOAL" "$shared/shoal"
[ -s 1/identity ] || fail "the node has no key file"
expect 0 "the node's key and socket are out of reach" job '! cat "$1/../1/identity" && ! "$1/shoal" ls -d "$1/../1"'
expect 0 "a process that outlives the command" job --grace 100ms 'exec 9>"$1/left"; flock 9; setsid sleep 600 >/dev/null 2>&1 &'
flock -n 9 9<"$shared/left" || fail "that process still runs"
refused 137 'timeout' "--timeout, and a job that ignores the signal" \
    job --timeout 1s --grace 100ms 'trap "" TERM; sleep 600'
if ! has_feature memory-limit; then
    expect 75 "a limit that cannot be enforced" job --memory 64M --wait 10ms 'touch "$1/unlimited"'
    complains 'memory-limit'
    [ ! -e "$shared/unlimited" ] || fail "the job has run without its limit"
fi

# --- files ---

mkdir -m 700 private && echo secret >private/key
refused 1 'symbolic link' "an output that is a link" job --out res/key 'ln -s "$1/../private/key" res/key'
refused 1 'symbolic link' "an output below a link" job --out res/key 'rmdir res; ln -s "$1/../private" res'
refused 1 'not a regular file' "an output that is a pipe" job --out res/key 'mkfifo res/key'
refused 1 'Permission denied' "an output that the job cannot read" job --out res/key 'touch res/key; chmod 0 res/key'
[ -z "$("$SHOAL" ls res/ 2>/dev/null)" ] || fail "such an output was published"
expect 0 "a writer that outlives the command" job --out res/late '{ echo one; sleep 0.3; echo two; } >res/late &'
[ "$("$SHOAL" cat res/late | xargs)" = 'one two' ] || fail "its output is truncated"
refused 1 'may be incomplete' "a writer that must be killed" job --grace 100ms --out res/cut 'sleep 600 >res/cut &'
! "$SHOAL" stat res/cut >/dev/null 2>&1 || fail "its output was published"
expect 0 "a process that outlives the command causes no timeout" job --timeout 100s --grace 200s 'sleep 600 &'
seq 20 >list
expect 0 "the tasks of a list" "$SHOAL" run --each list -- sh -c \
    'echo "$1$(ls -A . "$TMPDIR" | grep left) $SHOAL_ITEM $PPID" && touch left "$TMPDIR/left" && chmod 0 .' sh {}
[ "$(cut -d ' ' -f 1,2 stdout)" = "$(paste -d ' ' list list)" ] || fail "a task sees an earlier one: $(cat stdout)"
[ "$(cut -d ' ' -f 3 stdout | sort -u | wc -l)" -lt 20 ] || fail "no runner has taken a second task"
mkdir -m 777 "$shared/kept" && touch "$shared/kept/file"
expect 0 "a job leaves links, and deep and closed directories" \
    job 'ln -s "$1/kept" link; mkdir -p "$(seq -s / 150)" closed/inner; chmod 0 closed/inner closed .'
is_clean() {
    [ -z "$(ls ant/attempts)" ]
}
wait_for 30 "the job's directory is removed" is_clean
[ -e "$shared/kept/file" ] || fail "the agent has removed a file through a link"

random_file part 50000
"$SHOAL" put part data/part >/dev/null && "$SHOAL" compose data/both data/part data/part >/dev/null &&
    [ "$(stat_json 1 data/both .composed)" = true ] || fail "cannot compose a file"
expect 0 "a composed input" job --in data/both 'cat data/both'
cat part part | cmp -s - stdout || fail "its bytes differ"
"$SHOAL" agent drain ant >/dev/null || fail "cannot drain"
job --detach --name swapped --tries 3 --in data/both 'touch "$1/swapped"' >/dev/null || fail "cannot submit"
"$SHOAL" rm --now data/both >/dev/null && "$SHOAL" compose data/both data/part data/part data/part >/dev/null ||
    fail "cannot replace the input"
job --detach --name planted '[ ! -e "$SHOAL_STATE/part" ]' >/dev/null || fail "cannot submit"
task=job/planted/task/000000000000 id=$("$SHOAL" job show --json planted | jq -r .generation)
tar -cf - part | "$SHOAL" put - "jobs/default/planted/$id/state/0/0000000000000001/state.tar" >/dev/null &&
    "$SHOAL" kv get jobs/default "$task" >record || fail "cannot plant a state directory"
# The ninth byte from the end is the token of the stored state.
{ head -c -9 record && printf '\1' && tail -c 8 record; } | "$SHOAL" kv put jobs/default "$task" >/dev/null || fail "cannot forge"
"$SHOAL" agent drain ant --cancel >/dev/null || fail "cannot cancel the drain"
refused 126 'does not match' "an input that has changed since the submission" "$SHOAL" job wait swapped --wait 60s
[ ! -e "$shared/swapped" ] && job_shows swapped '.tasks[0].attempts == 1' || fail "it was used, or retried"
expect 0 "a job that is not movable gets no state directory from a member" "$SHOAL" job wait planted --wait 60s

mkfifo keyboard
job --name typed 'echo started; exec sh' <keyboard >typed.out 2>typed.err &
typed=$!
exec 3>keyboard
wait_for 30 "the shell starts" test -s typed.out
folder=$("$SHOAL" ls -r jobs/default/typed/ | sed 's|/task/.*||')
printf '%064d%s\n' 0 "touch $shared/injected" | "$SHOAL" put - "$folder/stdin/0" >/dev/null || fail "cannot forge"
wait_for 60 "a job with forged input ends" gone "$typed"
wait "$typed" && fail "a job with forged input has succeeded"
exec 3>&-
grep -q 'signature' typed.err && [ ! -e "$shared/injected" ] || fail "forged input: $(cat typed.err)"
ok "standard input that the submitter has not signed"

# --- output that is missing from the swarm is reported ---

printf 'held\nquick\n' >list
"$SHOAL" run --name gap --each list --cpus 0.1 -- \
    sh -c 'echo "$2"; until [ "$2" = quick ] || [ -e "$1/go" ]; do sleep 0.05; done' sh "$shared" {} >gap.out 2>gap.err &
gap=$!
await_job gap "the second task ends first" '.tasks[1].state == "succeeded"'
"$SHOAL" rm --now "$("$SHOAL" ls -r jobs/default/gap/ | grep '/task/1/')" >/dev/null || fail "cannot remove its log"
touch "$shared/go"
wait "$gap" && fail "a list has succeeded without some of its output"
[ "$(cat gap.out)" = held ] && grep -q 'task 1: 6 bytes of output are missing' gap.err || fail "$(cat gap.out gap.err)"
expect 0 "the logs of such a job" "$SHOAL" job logs gap
prints '0: held\n'
complains 'task 1: 6 bytes of output are missing'

# --- credentials ---

expect 0 "credentials for a prefix" job --grant app/ 'cp "$SHOAL_CREDENTIALS_FILE" "$1/credentials"
    echo hi | "$1/shoal" put - app/file && "$1/shoal" queue push app/queue item && ! "$1/shoal" cat data/part'
is_revoked() {
    ! env -u SHOAL_DATA SHOAL_CREDENTIALS_FILE="$shared/credentials" "$SHOAL" cat app/file >/dev/null 2>revoked.err
}
wait_for 30 "the credentials end with the job" is_revoked
grep -qi 'revoked' revoked.err || fail "they fail for another reason: $(cat revoked.err)"

# hold [OPTION...]: starts a job with a password, and sets $holder to its process.
hold() {
    PASSWORD=hunter$$ "$SHOAL" run --env PASSWORD --env "OTHER=hunter$$" --cpus 0.1 --name holder "$@" -- \
        sh -c 'echo "$PASSWORD" | tee password; exec sleep "600.$0"' $$ >holder.out 2>holder.err &
    submitter=$!
    wait_for 30 "the job with a password starts" pgrep -fx "sleep 600.$$" >holder.pid
    holder=$(cat holder.pid)
    echo "hunter$$" >password
    ! cat /proc/[0-9]*/cmdline 2>/dev/null | grep -aqwFf password || fail "a command line shows the password"
    grep -aqFf password "/proc/$holder/environ" || fail "the job lacks its password"
}
release() {
    signal TERM "$submitter"
    wait "$submitter" 2>/dev/null
    wait_for 30 "the job with a password ends" gone "$holder"
    "$SHOAL" job rm holder >/dev/null || fail "cannot remove that job"
}
if unshare --mount --user true 2>/dev/null; then
    for sandbox in '' $(has_feature sandbox && echo --sandbox); do
        hold --grant app/ ${sandbox:+"$sandbox"}
        directory=$(dirname "$(tr '\0' '\n' <"/proc/$holder/environ" | sed -n 's/^HOME=//p')")
        run "$SHOAL" run --cpus 0.1 -- cat "$directory/credentials" "$directory/work/password" \
            "/proc/$holder/environ" "/proc/$holder/root/$directory/credentials" "/proc/$holder/cwd/password"
        [ "$status" -eq 1 ] && [ ! -s stdout ] || fail "a job has read the secrets of another $sandbox"
        release
    done
    ok "jobs keep their secrets"
fi

# --- SIGHUP ---

reload() { # COUNT PATTERN: of the lines in the agent's log
    signal HUP "$(agent_pid ant)"
    wait_for 30 "the agent logs: $2" sh -c '[ "$(grep -c "$1" ant.log)" -eq "$0" ]' "$@"
}
cp trust trust.old
SHOAL_JOB_KEY=second.key "$SHOAL" job key >second.public 2>/dev/null
expect 0 "a job with a second key" env SHOAL_JOB_KEY=second.key "$SHOAL" job add second -- sleep 600
wait_for 30 "an unknown key is refused" grep -q 'job second is refused' ant.log
cat second.public >>trust
reload 1 'reloaded.*2 keys'
wait_for 60 "the job of an added key starts" grep -q 'job second, task 0: starting' ant.log
echo garbage >trust
reload 1 'keeping the old'
signal USR2 "$(agent_pid ant)"
wait_for 30 "the agent does not restart with that file" grep -q 'not restarting' ant.log
: >trust
reload 1 'reloaded.*0 keys'
cp trust.old trust
reload 1 'reloaded.*1 key'
wait_for 60 "the job of a removed key is evicted" grep -q 'job second, task 0: stopping: evicted' ant.log
wait_for 60 "the pool knows the keys" sh -c '"$0" job show second | grep -q "does not trust"' "$SHOAL"
"$SHOAL" job stop second >/dev/null
ok "SIGHUP reloads the trust file"

# --- the sandbox ---

if has_feature sandbox; then
    expect 0 "the sandbox hides the machine, and keeps the job's files" \
        job --sandbox --in data/part --out res/copy '[ ! -e "$1" ] && [ $$ -eq 2 ] && cp data/part res/copy'
    must_be_same 1 res/copy part
    expect 0 "and its credentials" job --sandbox --grant app/ 'grep -q . "$SHOAL_CREDENTIALS_FILE"'
    refused 127 'not in the sandbox' "a command outside the sandbox" "$SHOAL" run --sandbox -- "$shared/shoal"
    refused 1 'timeout' "a sandboxed job gets its signal and its grace period" \
        job --sandbox --timeout 2s --signal USR2 'trap "sleep 0.2; echo saved; exit 0" USR2; sleep 600 & wait'
    prints 'saved\n'
    touch "$shared/broken"
    refused 126 'sandbox has failed: bwrap: no user namespace' "a failed sandbox is a failed start" job --sandbox true
else
    ! setpriv --reuid nobody --regid 54321 --clear-groups bwrap --unshare-all --ro-bind / / --proc /proc --dev /dev true 2>/dev/null ||
        fail "bubblewrap works, but the agent offers no sandbox: $(grep sandbox ant.log)"
    echo "skip: bubblewrap does not work here"
fi

stop_agents
grep -qx 'shoal_agent_attempts_running{pool="default",agent="ant"} 0' ant/shoal_agent.prom &&
    grep -qE '^shoal_agent_start_failures_total\{.*\} [1-9]' ant/shoal_agent.prom || fail "$(cat ant/shoal_agent.prom)"
[ ! -e ant/cgroup ] || fail "the agent's cgroup remains"

# --- an agent that is not root, with a login ---

"$SHOAL" invite --client | "$SHOAL" login --print >owned/credentials && chown 54321 owned/credentials && chmod 644 trust ||
    fail "cannot log in"
on_machine_of() {
    shift 2
    exec env -u SHOAL_DATA SHOAL_CREDENTIALS_FILE="$work/owned/credentials" \
        setpriv --reuid 54321 --regid 54321 --clear-groups "$shared/shoal" "$@"
}
start_agent bee --user 54321 --dir owned/bee
expect 0 "an agent runs jobs as its own user" job --in data/part --out res/again 'id -u; cp data/part res/again'
prints '54321\n'
grep -q "warning.*own user" bee.log && ! has_feature credentials || fail "it does not warn, or offers credentials"
if has_feature sandbox; then
    expect 0 "in a sandbox they cannot change the agent's entries" \
        job --sandbox '! ln -s admin ../client && ! rmdir ../tmp && touch file "$TMPDIR/file" "$SHOAL_STATE/file"'
fi
sandboxes=$(has_feature sandbox && echo yes)
stop_agents

# --- agents whose directory and credentials lie where jobs can look ---

[ -n "$sandboxes" ] && [ -d /opt ] && unshare --mount --user true 2>/dev/null || exit 0
chmod 644 owned/credentials
on_machine_of() { # $as changes the agent's user
    shift 2
    # shellcheck disable=SC2086 # it is a command with its options
    exec unshare --mount sh -c 'mount --bind "$0" /opt && exec "$@"' "$work/opt" \
        env -u SHOAL_DATA SHOAL_CREDENTIALS_FILE=/opt/credentials $as "$shared/shoal" "$@"
}
mkdir opt && cp owned/credentials opt/ && echo public >opt/public
as=
start_agent cat --user 54321
expect 0 "a job cannot read its agent's credentials" job 'cat /opt/credentials /opt/public'
prints 'public\n'
stop_agents
start_agent eel --user 54321 --dir /opt/eel
has_feature sandbox || fail "an agent with --dir under /opt offers no sandbox"
expect 0 "a sandbox with --dir under /opt" job --sandbox 'touch file; ls /opt/eel/attempts | wc -l; ! grep -s . /opt/credentials'
prints '1\n'
stop_agents
chown 54321 opt
as='setpriv --reuid 54321 --regid 54321 --clear-groups'
start_agent dog --user 54321 --dir /opt/dog --sandbox
hold
run job --cpus 0.1 'cat /opt/credentials /opt/dog/attempts/*/work/password /opt/public'
prints 'public\n'
ok "nor can a sandboxed job of an agent that is not root"
release
stop_agents

# --- a machine whose /etc/resolv.conf is a link ---

mkdir -p etc/upper etc/work resolver && echo 'nameserver 127.0.0.1' >resolver/conf && ln -s "..$work/resolver/conf" etc/upper/resolv.conf
on_machine_of() {
    shift
    exec unshare --mount sh -c 'mount -t overlay -o "lowerdir=/etc,upperdir=$0/upper,workdir=$0/work" none /etc && exec "$@"' \
        "$work/etc" "$@"
}
(on_machine_of fox true) 2>/dev/null || exit 0
start_agent fox
expect 0 "the sandbox shows the target of that link" job --sandbox 'cat /etc/resolv.conf'
prints 'nameserver 127.0.0.1\n'
stop_agents
