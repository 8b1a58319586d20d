#!/bin/sh
# A script may use a node's directory soon after SIGTERM, although a stalled put delays the stop.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1
mkfifo input

begin_slow_stop() {
    "$SHOAL" put -d 1 - stalled <input >/dev/null 2>&1 &
    client=$! old=$(pid_of 1)
    pids="$pids $client"
    exec 3>input
    head -c 20000000 /dev/urandom >&3
    signal STOP "$client"
    exec 3>&-
    : >1.log
    signal TERM "$old"
    wait_for 10 "the signal arrives" grep -q 'shutting down' 1.log
    [ "$(cat 1/lock)" = "$old" ] || fail "the lock file lacks the process id"
}

end_slow_stop() {
    wait "$old" || fail "the old node has failed"
    grep -q 'have not finished in time' 1.log || fail "the put has not delayed the stop"
    signal KILL "$client"
    wait "$client"
}

fails_at_once() { # WHAT [WRAPPER...]
    local what=$1
    shift
    refused 1 'already running' "$what" timeout $((4 * patience)) "$@" "$SHOAL" node -d 1 --listen 127.0.0.1:0
}

found 1 --arcs 1
begin_slow_stop
start 1
end_slow_stop
ok "a start waits for a stopping node"
fails_at_once "a start beside its successor"

found 2 --arcs 1
begin_slow_stop
expect 0 "reclaim waits for a stopping node" shoal 2 reclaim --save-to rest 1
end_slow_stop
fails_at_once "a start while a script locks the stopped node" flock 1/lock
