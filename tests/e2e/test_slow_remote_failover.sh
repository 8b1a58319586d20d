#!/bin/sh
# A remote client, in a network namespace without a node, runs a put, a get, a sync, a lock and a watch through one node.
# That node is killed, and in a second round frozen. Every command must continue through another node.
#
# MIB sets the size of the large file (default 128). FAULTS may name some of: KILL STOP.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

MIB=${MIB:-128}
TTL=10s
TRANSFER_LIMIT=$((60 + MIB / 2)) # seconds
laptop=shoal-$$-laptop
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"

at_end() {
    ip netns del "$laptop" 2>/dev/null
}

# Node N listens on 10.78.0.N.
launch() { # N [ARGUMENT...]
    local node=$1
    shift
    : >"$work/$node.out"
    "$SHOAL" node -d "$work/$node" --listen "10.78.0.$node:7440" "$@" </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

connect_laptop() {
    ip link add nodes type veth peer name eth0 netns "$laptop" &&
        ip addr add 10.78.0.1/24 dev nodes && ip addr add 10.78.0.2/24 dev nodes && ip addr add 10.78.0.3/24 dev nodes &&
        ip link set nodes up &&
        ip -n "$laptop" addr add 10.78.0.100/24 dev eth0 && ip -n "$laptop" link set eth0 up
}

# A slow link keeps the transfers in progress until the fault. The get has its direction to itself, so that one is slower.
throttle() {
    tc qdisc add dev nodes root tbf rate "$((MIB * 250))kbit" burst 256kb latency 50ms &&
        tc -n "$laptop" qdisc add dev eth0 root tbf rate "${MIB}mbit" burst 256kb latency 50ms
}

unthrottle() {
    tc qdisc del dev nodes root && tc -n "$laptop" qdisc del dev eth0 root
}

block_others() { # add|del N: makes node N the only one that the laptop can reach, or undoes that
    local n
    for n in 1 2 3; do
        [ "$n" -eq "$2" ] || ip -n "$laptop" route "$1" unreachable "10.78.0.$n" || fail "cannot $1 a route"
    done
}

remote() { # COMMAND [ARGUMENT...]
    ip netns exec "$laptop" "$SHOAL" "$@"
}

spawn() { # JOB COMMAND [ARGUMENT...]: runs the command in the background, with its output in $work/JOB.out
    local job=$1
    shift
    : >"$work/$job.out"
    ip netns exec "$laptop" "$SHOAL" "$@" >>"$work/$job.out" 2>"$work/$job.log" &
    echo $! >"$work/$job.job"
    pids="$pids $!"
}

job_pid() { # JOB
    cat "$work/$1.job"
}

succeeds() { # JOB
    wait_for "$TRANSFER_LIMIT" "the end of $1" gone "$(job_pid "$1")"
    wait "$(job_pid "$1")" || fail "$1 ended with status $?"
}

has_moved() { # JOB N COUNTER BYTES: whether the job's connections to node N have carried that much
    running "$(job_pid "$1")" || fail "$1 ended before the fault"
    ip netns exec "$laptop" ss -HOtnpi state established dst "10.78.0.$2" | grep "pid=$(job_pid "$1")," |
        grep -o "$3:[0-9]*" | awk -F : -v least="$4" '{sum += $2} END {exit sum < least}'
}

# The subshell ends only between two additions, so the last value is known afterwards.
count_up() { # N SPACE
    while [ ! -e "$work/stop-counting" ]; do
        shoal "$1" counter add "$2" >/dev/null 2>&1
        sleep 0.1
    done
}

watched_values() {
    jq -r 'select(.key) | .value' "$work/watch.out"
}

has_watched() { # VALUE
    running "$(job_pid watch)" || fail "the watch has ended"
    watched_values 2>/dev/null | grep -qx "$1"
}

start_jobs() { # SIGNAL VICTIM SURVIVOR
    local job
    random_file "$work/upload" "${MIB}M"
    for job in $(seq 16); do
        random_file "$work/tree/$job" "$((MIB * 32))K"
    done
    rm -f "$work/download" "$work/stop-counting" "$work/release"
    shoal "$3" counter add "$1" >/dev/null || fail "cannot create the counter"
    block_others add "$2"
    spawn watch kv watch "counter/$1"
    # shellcheck disable=SC2016 # for the inner shell
    spawn lock lock --ttl "$TTL" "$1" -- sh -c 'echo held; until [ -e "$0" ]; do sleep 0.2; done' "$work/release"
    wait_for 30 "the first value of the watch" has_watched 1
    wait_for 30 "the lock" test -s "$work/lock.out"
    count_up "$3" "$1" &
    counting=$!
    pids="$pids $counting"
    throttle || skip "the kernel has no tbf queueing discipline"
    spawn put put "$work/upload" "files/$1"
    spawn get get files/first "$work/download"
    wait_for "$TRANSFER_LIMIT" "a part of the put" has_moved put "$2" bytes_acked $((MIB * 1048576 / 8))
    wait_for "$TRANSFER_LIMIT" "a part of the get" has_moved get "$2" bytes_received $((MIB * 1048576 / 32))
    spawn sync sync "$work/tree" trees/one
    wait_for "$TRANSFER_LIMIT" "a part of the sync" has_moved sync "$2" bytes_acked $((MIB * 1048576 / 32))
    for job in put get lock watch; do
        has_moved "$job" "$2" bytes_acked 1 || fail "$job does not use node $2"
    done
    block_others del "$2"
}

check_transfers() { # SIGNAL SURVIVOR
    succeeds put
    succeeds get
    succeeds sync
    must_be_same "$2" "files/$1" "$work/upload"
    cmp "$work/download" "$work/first" || fail "get wrote the wrong bytes"
    rm -rf "$work/restored"
    remote sync --back "$work/restored" trees/one >/dev/null || fail "sync --back failed"
    diff -r "$work/tree" "$work/restored" || fail "sync stored the wrong tree"
    ok "$1: put, get and sync continue with the right bytes"
}

# A holder that cannot renew its lease ends its command within the TTL, and the rival has waited that long.
check_lock() { # SIGNAL
    wait_for 60 "the end of the rival" gone "$(job_pid rival)"
    wait "$(job_pid rival)"
    [ $? -eq 75 ] || fail "the rival did not time out"
    touch "$work/release"
    succeeds lock
    expect 0 "$1: the lock was kept, and is free after its release" remote lock --wait 5s "$1" -- true
}

check_watch() { # SIGNAL SURVIVOR
    local last
    touch "$work/stop-counting"
    wait "$counting"
    last=$(shoal "$2" counter add "$1") || fail "cannot add to the counter"
    wait_for 60 "the last value of the watch" has_watched "$last"
    signal TERM "$(job_pid watch)"
    [ "$(watched_values)" = "$(seq "$last")" ] || fail "the watch lost or repeated a change: $(watched_values | xargs)"
    [ "$(grep -c '"reset"' "$work/watch.out")" -eq 1 ] || fail "the watch was reset"
    ok "$1: the watch prints each of $last changes once"
}

round() { # SIGNAL VICTIM
    local survivor=$(($2 % 3 + 1))
    start_jobs "$1" "$2" "$survivor"
    signal "$1" "$(pid_of "$2")"
    unthrottle || fail "cannot remove the rate limit"
    spawn rival lock --wait "$TTL" "$1" -- true
    check_transfers "$1" "$survivor"
    check_lock "$1"
    check_watch "$1" "$survivor"
    remote rm --now "files/$1" || fail "rm failed"
    if [ "$1" = STOP ]; then
        signal CONT "$(pid_of "$2")"
    else
        wait "$(pid_of "$2")" 2>/dev/null
        start "$2"
    fi
    HEALTHY_LIMIT=$TRANSFER_LIMIT await_healthy "$survivor" 3
}

own_network "$laptop"
connect_laptop || skip "the kernel has no veth devices"
swarm 3 --arcs 16
mkdir "$work/tree"
shoal 1 invite --client >"$work/ticket" || fail "no client ticket"
expect 0 "login from a namespace without a node" remote login "$(cat "$work/ticket")"
random_file "$work/first" "${MIB}M"
expect 0 "put of $MIB MiB" remote put "$work/first" files/first

victim=0
for fault in ${FAULTS:-KILL STOP}; do
    victim=$((victim % 3 + 1))
    round "$fault" "$victim"
done
