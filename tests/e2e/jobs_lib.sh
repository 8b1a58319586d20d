# Agents for the tests of jobs. Read this file after lib.sh. An agent changes the user, so these tests need root.
#
# Agent NAME has its directory in $work/NAME and its log in $work/NAME.log. Its jobs run as nobody, and can leave
# evidence in $shared.
# shellcheck shell=dash disable=SC2154 # variables of lib.sh
[ "$(id -u)" -eq 0 ] || skip 'an agent needs root'
export SHOAL_JOB_KEY="$work/job.key"
shared=$work/shared
chmod 711 "$work"
mkdir -m 1777 "$shared"
"$SHOAL" job key >"$work/trust" 2>/dev/null || fail "there is no job key"

# on_machine_of NAME COMMAND...: replaces the shell. A test with several machines redefines it.
on_machine_of() {
    shift
    exec "$@"
}

agent_is_ready() { # NAME
    running "$(agent_pid "$1")" || fail "agent $1 has exited"
    grep -q '^ready:' "$work/$1.out"
}

start_agent() { # NAME [ARGUMENT...]
    local name=$1
    shift
    : >"$work/$name.out"
    on_machine_of "$name" "$SHOAL" agent --user nobody --trust "$work/trust" --name "$name" --dir "$work/$name" --drain-time 1s "$@" \
        </dev/null >>"$work/$name.out" 2>>"$work/$name.log" &
    echo $! >"$work/$name.agent"
    pids="$pids $!"
    wait_for 60 "agent $name is ready" agent_is_ready "$name"
}

agent_pid() { # NAME
    cat "$work/$1.agent"
}

kill_agent() { # NAME
    signal KILL "$(agent_pid "$1")"
    wait "$(agent_pid "$1")" 2>/dev/null
}

# A killed agent leaves its cgroup to the next agent in its directory. A test with its own at_end calls this too.
remove_agent_cgroups() {
    local link cgroup
    for link in "$work"/*/cgroup; do
        [ -L "$link" ] || continue
        [ -d "$link" ] || continue
        cgroup=$(readlink "$link")
        echo 1 >"$cgroup/cgroup.kill"
        until_true 10 find "$cgroup" -depth -type d -delete 2>/dev/null
    done
}

at_end() {
    remove_agent_cgroups
}

# The agents must end their jobs and exit before the nodes do.
stop_agents() {
    local file
    for file in "$work"/*.agent; do
        signal TERM "$(cat "$file")"
    done
    for file in "$work"/*.agent; do
        wait_for 60 "${file##*/} exits" gone "$(cat "$file")"
    done
}

job_json() { # JOB FILTER
    "$SHOAL" job show --json "$1" 2>/dev/null | jq -r "$2"
}

job_shows() { # JOB FILTER: the filter is true
    [ "$(job_json "$1" "$2")" = true ]
}

await_job() { # JOB WHAT FILTER
    until_true 60 job_shows "$1" "$3" && return 0
    "$SHOAL" job show "$1"
    fail "$2"
}

# prints TEXT: the last command of `run` or `expect` has printed these lines, which may use the escapes of printf.
prints() {
    # shellcheck disable=SC2059 # it is a format
    printf "$1" | cmp -s - "$work/stdout" || fail "expected the output '$1', not: $(head -c 2000 "$work/stdout")"
}

complains() { # PATTERN: of the standard error of that command
    grep -qE -- "$1" "$work/stderr" || fail "expected '$1' on standard error, not: $(head -c 2000 "$work/stderr")"
}
