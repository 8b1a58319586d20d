#!/bin/sh
# No descendant of a command outlives its lock, and signals, the terminal and exit statuses reach the right process.
# shellcheck disable=SC2016 # the inner shells expand these
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

found 1 --arcs 16
cd "$work" || exit 1
export SHOAL_DATA="$work/1"

# The worker holds the file "busy" with flock(1) for as long as it lives.
cat >worker <<'EOF'
trap '' TERM
exec 9>busy
flock 9
: >started
exec sleep 300
EOF

hold() { # COMMAND...: starts it, and waits for the worker
    rm -f started
    "$@" 2>said &
    holder=$!
    pids="$pids $holder"
    wait_for 30 "the worker starts" test -e started
}

contained() { # WHAT [WRAPPER...]
    local what="$1" escape='timeout 300 setsid -f sh worker; timeout 300 sleep 300; true'
    shift
    hold "$@" "$SHOAL" lock --ttl 3s m -- sh -c "$escape"
    signal STOP "$holder"
    "$SHOAL" lock m -- flock -n busy true || fail "$what: a worker runs beside the next holder"
    signal CONT "$holder"
    expect 76 "$what: a suspended holder's descendants are killed in time" wait "$holder"
    hold "$@" "$SHOAL" lock --ttl 3s m -- sh -c "$escape"
    signal KILL "$holder"
    expect 0 "$what: so are those of a killed holder" "$SHOAL" lock m -- flock -n busy true
}

contained "default"
contained "without a cgroup or new system calls" env SHOAL_CGROUP=0 "$TOOLS/without_syscalls"
if [ -z "${SANITIZE:-}" ] && unshare -m true 2>/dev/null; then
    contained "without /proc" unshare -m sh -c 'mount -t tmpfs none /proc && exec "$@"' sh
fi

hold env SHOAL_CGROUP=0 "$SHOAL" lock m -- sh -c 'echo $PPID >monitor; setsid sh worker'
kill -KILL "$(cat monitor)"
expect 76 "the monitor is killed" wait "$holder"
flock -n busy true || fail "a worker outlives the monitor"

# Where strace works, it widens the time in which a signal to the caller's process group would reach the monitor.
slowly='strace -f -o /dev/null -e trace=setsid -e inject=setsid:delay_enter=300000'
# shellcheck disable=SC2086 # a list
[ -z "${SANITIZE:-}" ] && $slowly true 2>/dev/null || slowly=
# shellcheck disable=SC2086
expect 0 "a command starts after its monitor has left the caller's session" \
    $slowly "$SHOAL" lock m -- sh -c 'read -r _ _ _ _ _ session _ </proc/$PPID/stat; [ "$session" = $PPID ]'

"$SHOAL" lock m -- bash -c 'seq 1000 > >(sleep 0.3; cat >out)'
[ "$(wc -l <out)" -eq 1000 ] || fail "the lock does not wait for descendants"
rm started
"$SHOAL" lock --background kill m -- sh -c 'sh worker & until [ -e started ]; do sleep 0.05; done'
flock -n busy true || fail "--background kill leaves a process"
"$SHOAL" lock --background keep m -- sh -c 'sleep 300 & echo $! >kept'
kill "$(cat kept)" || fail "--background keep kills a process"
ok "background processes are awaited, killed or kept"

echo 'trap "sleep 0.5 && : >cleaned; exit" TERM; : >started; while :; do sleep 0.05; done' >tidy
hold "$SHOAL" lock m -- sh -c 'sh tidy; true'
signal TERM "$holder"
expect 143 "SIGTERM is forwarded" wait "$holder"
[ -e cleaned ] || fail "a worker is killed inside its cleanup handler"
hold "$SHOAL" lock --grace 200ms m -- sh worker
signal TERM "$holder"
expect 137 "--grace bounds the wait" wait "$holder"

hold "$SHOAL" lock m -- sh -c 'trap ": >usr1" USR1; trap "exit 12" USR2; : >started; while :; do sleep 0.05; done'
signal USR1 "$holder"
wait_for 20 "SIGUSR1 arrives" test -e usr1
signal USR2 "$holder"
expect 12 "SIGUSR1 and SIGUSR2 are forwarded" wait "$holder"

for line in '"$SHOAL" lock m -- timeout --foreground 30' 'timeout --foreground 30 "$SHOAL" lock m --'; do
    echo typed | SHOAL=$SHOAL timeout 60 script -qec "$line sed 's/^/got /;q'" /dev/null | grep -q 'got typed' ||
        fail "the terminal cannot be read: $line"
done
ok "a command reads the terminal under timeout --foreground"

refused 1 "status 3" "--stdin-from with SIGCHLD ignored" \
    env --ignore-signal=CHLD "$SHOAL" put --stdin-from a/db -- sh -c 'echo half; exit 3'
expect 3 "nothing was stored" "$SHOAL" stat a/db
expect 3 "a lock with SIGCHLD ignored and all signals blocked" \
    env --ignore-signal=CHLD --block-signal "$SHOAL" lock m -- sh -c 'exit 3'
refused 127 "cannot run" "a missing command" "$SHOAL" lock m -- ./missing
refused 2 "is missing" "an empty command" "$SHOAL" lock m --

sleep 300 &
owner=$!
pids="$pids $owner"
"$TOOLS/without_syscalls" "$SHOAL" lock acquire m --ttl 1h --owner-pid $owner >token || fail "--owner-pid needs pidfd_open"
expect 75 "an owner holds its lock without pidfd_open" "$SHOAL" lock --wait 300ms m -- true
signal KILL $owner
expect 0 "and releases it by exiting" "$SHOAL" lock --wait 30s m -- true
