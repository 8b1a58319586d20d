# What the end-to-end tests share. Each begins with: . "$(dirname "$0")/lib.sh"
#
# From the environment: SHOAL, the program to test; TOOLS, where stranger, liar and the like are (default:
# beside the program); SANITIZE, what it was built with, if with a sanitizer: then everything may take longer; KEEP=1
# leaves the nodes' directories behind.
#
# Everything lives in $work. Node N has its data in $work/N, its log in $work/N.log and its standard output in
# $work/N.out; it keeps its port when it is started again. Only processes started here are ever signalled.
# shellcheck shell=dash # that is: POSIX with "local"
set -u
export LC_ALL=C
unset SHOAL_DATA SHOAL_SWARM SHOAL_CREDENTIALS SHOAL_CREDENTIALS_FILE NOTIFY_SOCKET
# What a sanitizer finds must not look like an exit status of the program.
# Up to GCC 13, the leak check crashes if it has misread the thread-local block of a library that dlopen loaded.
export ASAN_OPTIONS="${ASAN_OPTIONS:-}:exitcode=99:intercept_tls_get_addr=0"
export UBSAN_OPTIONS="${UBSAN_OPTIONS:-}:exitcode=99"
export TSAN_OPTIONS="${TSAN_OPTIONS:-}:exitcode=99" LSAN_OPTIONS="${LSAN_OPTIONS:-}:exitcode=99"

SHOAL=${SHOAL:?the program to test}
command -v jq >/dev/null 2>&1 || { echo 'FAIL  jq is not installed'; exit 1; }
TOOLS=${TOOLS:-$(dirname "$SHOAL")}
downloads=$(realpath -m "$TOOLS/../downloads") # installed programs, which all builds share
e2e=$(cd "$(dirname "$0")" && pwd)
patience=1
[ -z "${SANITIZE:-}" ] || patience=6

# The path of a Unix socket has at most 107 bytes.
work=$(mktemp -d "${TMPDIR:-/tmp}/shoal-e2e.XXXXXX") || exit 1
if [ ${#work} -gt 80 ]; then
    rmdir "$work"
    work=$(mktemp -d /tmp/shoal-e2e.XXXXXX) || exit 1
fi
export XDG_STATE_HOME="$work/state-home"
pids= # of the processes to be ended with the test

# --- telling --------------------------------------------------------------------------------------------------------

# Hundredths of a second of a clock that only goes forward.
now() {
    local up rest
    read -r up rest </proc/uptime
    echo "${up%.*}${up#*.}"
}
began=$(now)

ok() {
    printf 'ok    %s (at %s s)\n' "$*" $((($(now) - began) / 100))
}

# What a node says at its end is in its log, but for one that was killed. Nodes that the test has waited for are known to it.
show_ends() {
    local file pid code
    for file in "$work"/*.pid; do
        pid=$(cat "$file" 2>/dev/null) && gone "$pid" || continue
        wait "$pid" 2>/dev/null
        code=$?
        [ "$code" -eq 127 ] || printf -- '--- node %s had ended, with status %s\n' "$(basename "$file" .pid)" "$code"
    done
}

show_logs() {
    local log
    show_ends
    for log in "$work"/*.log; do
        [ -s "$log" ] || continue
        printf -- '--- %s, its end:\n' "${log##*/}"
        tail -n 40 "$log"
    done
}

# In a pipeline, a command substitution or the background, exit leaves only a subshell. The file then fails the test.
fail() {
    printf 'FAIL  %s\n' "$*" >>"$work/.failures"
    printf 'FAIL  %s\n' "$*"
    exit 1
}

# The nodes that still run stop when they are told to, and nothing in the logs tells of a defect.
ends_well() {
    local file pid code
    for file in "$work"/*.pid; do
        pid=$(cat "$file" 2>/dev/null) && running "$pid" || continue
        signal TERM "$pid"
        until_true 20 gone "$pid" || {
            echo "FAIL  a node does not stop: ${file##*/}"
            return 1
        }
        wait "$pid"
        code=$?
        [ "$code" -eq 0 ] || {
            echo "FAIL  a node ended with status $code: ${file##*/}"
            return 1
        }
    done
    ! grep -sE 'Sanitizer|runtime error:|check failed' "$work"/*.log /dev/null || {
        echo "FAIL  a node tells of a defect"
        return 1
    }
}

# A test with more to take away at its end has a function of this name.
at_end() {
    :
}

# A test that has failed may not have stopped its loops.
end_jobs() {
    jobs -p >"$work/.jobs"
    # shellcheck disable=SC2046 # a list
    signal KILL $(cat "$work/.jobs") 2>/dev/null
}

at_exit() {
    status=$?
    trap '' HUP INT TERM
    trap - EXIT
    [ ! -e "$work/.failures" ] || status=1
    [ "$status" -ne 0 ] || ends_well || status=1
    [ "$status" -eq 0 ] || [ "$status" -eq 77 ] || show_logs
    # shellcheck disable=SC2086 # a list
    signal KILL $pids 2>/dev/null
    [ "$status" -eq 0 ] || end_jobs
    wait 2>/dev/null
    at_end
    if [ -e "$work/.failures" ]; then
        echo '--- the failed checks:'
        cat "$work/.failures"
        status=1
    fi
    if [ -n "${KEEP:-}" ]; then
        echo "kept: $work"
    else
        rm -rf "$work"
    fi
    exit "$status"
}
trap at_exit EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

# skip REASON: ends the test as skipped. tests/run.sh prints the reason.
skip() {
    echo "skip: $*"
    exit 77
}

# unpack_program PACKAGE PATH: adds a program of a Debian package to $PATH, unless it is installed. Installing the package
# would start a server.
unpack_program() {
    PATH=$PATH:$(realpath -m "$TOOLS/unpacked/${2%/*}")
    flock 9
    ! command -v "${2##*/}" >/dev/null || return 0
    (cd "$work" && apt-get download -q "$1") && mkdir -p "$TOOLS/unpacked" &&
        dpkg-deb --fsys-tarfile "$work/$1"_*.deb | tar -x -C "$TOOLS/unpacked" ".$2"
} >"$work/install" 2>&1 9>"$TOOLS/unpacked.lock"

# need_conda NAME=VERSION: adds the programs of a package from conda-forge to $PATH; or the test is skipped.
need_conda() {
    local prefix="$downloads/${1%=*}-${1#*=}"
    mkdir -p "$downloads"
    [ -d "$prefix/bin" ] || flock "$downloads/lock" micromamba create -q -y -p "$prefix" -c conda-forge "$1" >"$work/install" 2>&1 ||
        skip "$1 cannot be installed from conda-forge: $(tail -n 1 "$work/install")"
    PATH=$prefix/bin:$PATH
}

# own_network NAME: there is a network namespace of that name, for at_end to take away; or the test is skipped.
own_network() {
    [ "$(id -u)" -eq 0 ] && ip netns add "$1" 2>/dev/null || skip 'network namespaces need root'
    ip -n "$1" link set lo up 2>/dev/null || {
        ip netns del "$1"
        skip 'network namespaces need CAP_NET_ADMIN'
    }
}

# --- waiting --------------------------------------------------------------------------------------------------------

# until_true SECONDS COMMAND...: whether the command succeeds within the time.
until_true() {
    local limit attempts=0
    limit=$(($(now) + $1 * 100 * patience))
    shift
    until "$@"; do
        [ "$(now)" -lt "$limit" ] || return 1
        attempts=$((attempts + 1))
        if [ "$attempts" -le 10 ]; then
            sleep 0.05
        else
            sleep 0.25 # Most conditions start several programs, whose CPU time the other tests need.
        fi
    done
}

# wait_for SECONDS WHAT COMMAND...
wait_for() {
    local seconds=$1 what=$2
    shift 2
    until_true "$seconds" "$@" || fail "$what: not within $((seconds * patience)) s"
}

# Whether a process that was started here runs. One that has ended is gone, waited for or not; its number may be a
# stranger's soon, who has another parent, and is not to be signalled.
running() {
    local stat parent
    read -r stat 2>/dev/null <"/proc/$1/stat" || return 1
    stat=${stat##*) } # the name may hold anything
    parent=${stat#? }
    [ "${parent%% *}" = $$ ] || return 1
    case $stat in
    [ZX]*) return 1 ;;
    esac
}

gone() {
    ! running "$1"
}

signal() { # SIGNAL PID...: those that still run
    local signal=$1 pid
    shift
    for pid; do
        ! running "$pid" || kill -"$signal" "$pid"
    done
}

# --- commands -------------------------------------------------------------------------------------------------------

# run COMMAND...: $status, $work/stdout and $work/stderr are what came of it.
run() {
    "$@" >"$work/stdout" 2>"$work/stderr"
    status=$?
}

# expect CODE WHAT COMMAND...: the command ends with this code.
expect() {
    local wanted=$1 what=$2
    shift 2
    run "$@"
    [ "$status" -eq "$wanted" ] || {
        head -c 2000 "$work/stderr"
        fail "$what: exit status $status, not $wanted: $*"
    }
    ok "$what"
}

# refused CODE PHRASE WHAT COMMAND...: the command ends with this code, and says why in one line that holds the phrase.
refused() {
    local code=$1 phrase=$2 what=$3
    shift 3
    run "$@"
    [ "$status" -eq "$code" ] || {
        head -c 2000 "$work/stderr"
        fail "$what: exit status $status, not $code: $*"
    }
    said_once "$phrase" "$what" "$work/stderr"
    ok "$what: $(sed -n 's/^shoal: //p' "$work/stderr" | tail -n 1 | cut -c 1-160)"
}

# The program's own lines begin with its name; a node's log lines beside them do not.
said_once() {
    [ "$(grep -c '^shoal: ' "$3")" -eq 1 ] && grep '^shoal: ' "$3" | grep -qiE -- "$1" && return 0
    cat "$3"
    fail "$2: should say why in one line, with: $1"
}

shoal() { # N COMMAND [ARGUMENT...]
    local node=$1 command=$2
    shift 2
    "$SHOAL" "$command" -d "$work/$node" "$@"
}

put() { # N FILE NAME [OPTION...]
    local n=$1 file=$2 name=$3
    shift 3
    "$SHOAL" put -d "$work/$n" "$@" "$file" "$name"
}

get() { # N NAME FILE
    "$SHOAL" get -d "$work/$1" "$2" "$3"
}

# same N NAME FILE: the file stored under the name is this one. Without a word when it is.
same() {
    "$SHOAL" get -d "$work/$1" "$2" - 2>"$work/same.err" | cmp -s - "$3"
}

must_be_same() { # N NAME FILE
    same "$1" "$2" "$3" || {
        cat "$work/same.err"
        fail "$2 read through node $1 is not what was stored"
    }
}

random_file() { # FILE SIZE
    head -c "$2" /dev/urandom >"$1"
}

# settled COMMAND...: repeats a 'shoal abandon' for as long as it demands a retry.
settled() {
    until_true 60 is_settled "$@"
    cat "$work/.settled" >&2
    return "$settled_status"
}

is_settled() { # COMMAND...
    "$@" 2>"$work/.settled"
    settled_status=$?
    ! grep -q 'still changing; retry' "$work/.settled"
}

# --- nodes ----------------------------------------------------------------------------------------------------------

pid_of() { # N
    cat "$work/$1.pid"
}

# launch N [ARGUMENT...]: starts a node and does not wait for it.
launch() {
    local node=$1 port=0
    shift
    [ ! -f "$work/$node.port" ] || port=$(cat "$work/$node.port")
    : >"$work/$node.out"
    "$SHOAL" node -d "$work/$node" --listen "127.0.0.1:$port" "$@" </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

ready_or_gone() {
    grep -q '^ready:' "$work/$1.out" || gone "$(pid_of "$1")"
}

# await N...: the nodes launched say that they serve.
await() {
    local node
    for node; do
        wait_for 60 "node $node ready" ready_or_gone "$node"
        grep -q '^ready:' "$work/$node.out" || fail "node $node has ended instead of serving"
        [ -f "$work/$node.port" ] ||
            sed -n 's/^ready:.* at 127\.0\.0\.1:\([0-9]*\),.*/\1/p' "$work/$node.out" >"$work/$node.port"
    done
}

start() { # N [ARGUMENT...]
    launch "$@"
    await "$1"
}

# found N [OPTION...]: node N founds a swarm and is started. --arcs and --replicas are for 'shoal init', all others for the
# node; these are left in $node_options, for the nodes that follow.
found() {
    local node=$1 init_options=
    node_options=
    shift
    while [ $# -gt 0 ]; do
        case $1 in
        --arcs | --replicas)
            init_options="$init_options $1 $2"
            shift
            ;;
        *) node_options="$node_options $1" ;;
        esac
        shift
    done
    # shellcheck disable=SC2086 # lists
    "$SHOAL" init -d "$work/$node" $init_options >/dev/null || fail "node $node founds no swarm"
    # shellcheck disable=SC2086
    start "$node" $node_options
}

# join N VIA [ARGUMENT...]: node N joins the swarm by a ticket from node VIA.
join() {
    local node=$1 via=$2 ticket
    shift 2
    ticket=$("$SHOAL" invite -d "$work/$via") || fail "node $via gives no ticket"
    start "$node" --join "$ticket" "$@"
}

# kill_nodes N...: all at once, with no chance to say good-bye.
kill_nodes() {
    local node pid victims=
    for node; do
        victims="$victims $(pid_of "$node")"
    done
    # shellcheck disable=SC2086 # a list
    signal KILL $victims
    for pid in $victims; do
        wait "$pid" 2>/dev/null || :
    done
}

# stop_node N: politely; $status is what it ended with, $took how long it took, in hundredths of a second.
stop_node() {
    local pid since
    pid=$(pid_of "$1")
    since=$(now)
    signal TERM "$pid"
    wait_for 20 "node $1 gone after SIGTERM" gone "$pid"
    took=$(($(now) - since))
    wait "$pid"
    status=$?
}

# swarm MEMBERS [OPTION...]: nodes 1 to MEMBERS; the options, as for found, are for all of them.
swarm() {
    local members=$1 member=2
    shift
    found 1 "$@"
    while [ "$member" -le "$members" ]; do
        # shellcheck disable=SC2086 # a list
        join "$member" 1 $node_options
        member=$((member + 1))
    done
    await_healthy 1 "$members"
}

status_json() { # N FILTER [JQ-OPTION...]: what status shows, through jq
    local node=$1 filter=$2
    shift 2
    timeout 20 "$SHOAL" status -d "$work/$node" --json --all 2>/dev/null | jq -r "$@" "$filter"
}

stat_json() { # N NAME FILTER
    "$SHOAL" stat -d "$work/$1" --json "$2" | jq -r "$3"
}

healthy() { # N MEMBERS
    [ "$(status_json "$1" '.arcs.total > 0 and .arcs.healthy == .arcs.total and .arcs.leaderless == 0 and
        ([.members[] | select(.alive and .state == "up")] | length) == $members' --argjson members "$2")" = true ]
}

# says N CODE PATTERN: the status that node N tells ends with this code, and its first line matches.
says() {
    run "$SHOAL" status -d "$work/$1"
    [ "$status" -eq "$2" ] && head -n 1 "$work/stdout" | grep -qE -- "$3"
}

# await_healthy N MEMBERS: node N sees so many members alive, and every arc with all its replicas.
await_healthy() {
    until_true "${HEALTHY_LIMIT:-60}" healthy "$1" "$2" && return 0
    "$SHOAL" status -d "$work/$1"
    fail "the swarm does not become healthy, seen from node $1"
}

# The number of the swarm's member that runs as node N here.
member_number() {
    status_json "$1" .self
}

# What node N has in memory of its own, in KiB: resident, but not the pages of its databases, which are the system's cache.
memory_kib() { # N
    sed -n 's/^RssAnon:[[:space:]]*\([0-9]*\) kB/\1/p' "/proc/$(pid_of "$1")/status"
}
