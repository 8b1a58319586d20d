#!/bin/sh
# File descriptors are a budget: too few are refused with numbers, few are shared, and strangers or idle programs that
# take all they are given end nothing. What of 0, 1 and 2 is closed at the start is no place for anything else.
. "$(dirname "$0")/lib.sh"
random_file "$work/file" 3000000

# --- too few, few ---------------------------------------------------------------------------------------------------

"$SHOAL" init -d "$work/1" --arcs 16 >/dev/null || fail "no swarm is founded"
port=$("$TOOLS/stranger" port)
echo "$port" >"$work/1.port"
refused 1 '40 open files is too low: a node needs [0-9]* .[0-9]* already open.*ulimit -n' "a node with 40 descriptors" \
    sh -c 'ulimit -n 40 && exec "$0" node -d "$1" --listen 127.0.0.1:0' "$SHOAL" "$work/1"

# limited LIMIT: node 1 with so many, hard and soft.
limited() {
    : >"$work/1.out"
    sh -c "ulimit $1"' && exec "$0" node -d "$1" --listen "127.0.0.1:$2" --capacity 64MiB' "$SHOAL" "$work/1" "$port" \
        </dev/null >>"$work/1.out" 2>>"$work/1.log" &
    echo $! >"$work/1.pid"
    pids="$pids $!"
    await 1
}
if [ "$(ulimit -Hn)" = unlimited ] || [ "$(ulimit -Hn)" -ge 1024 ]; then
    limited '-Sn 40'
    put 1 "$work/file" soft || fail "a put with a soft limit that was raised"
    kill_nodes 1
    ok "a soft limit is raised to the hard one"
fi
limited '-n 100'
grep -q '100 open files allows [0-9]* connections, at most [0-9]* from local clients .* unauthenticated' "$work/1.log" ||
    fail "the log does not say how 100 descriptors are shared"
ok "100 descriptors: $(sed -n 's/.*descriptors: //p' "$work/1.log" | tail -n 1)"

"$TOOLS/stranger" flood "$port" 300 >"$work/flood" &
flood=$!
pids="$pids $flood"
idle=
i=0
while [ "$i" -lt 60 ]; do
    "$TOOLS/stranger" send "$work/1/shoal.sock" </dev/null >/dev/null 2>&1 &
    idle="$idle $!"
    i=$((i + 1))
done
pids="$pids $idle"
i=0
while [ "$i" -lt 40 ]; do
    gone "$(pid_of 1)" && fail "the node ended among idle connections: $(tail -n 3 "$work/1.log")"
    [ "$(ls "/proc/$(pid_of 1)/fd" | wc -l)" -le 100 ] || fail "more descriptors than are allowed"
    sleep 0.05
    i=$((i + 1))
done
# shellcheck disable=SC2086 # a list
kill $idle 2>/dev/null
works() {
    put 1 "$work/file" among 2>"$work/stderr"
}
wait_for 20 "a put once the idle programs are gone" works
i=0
while [ "$i" -lt 12 ]; do # the journal turns to its next file many times
    "$SHOAL" bench write -d "$work/1" --size 16KiB --clients 8 --seconds 0.3 --json >"$work/bench" 2>/dev/null
    gone "$(pid_of 1)" && fail "the node ended: $(tail -n 3 "$work/1.log")"
    i=$((i + 1))
done
kill "$flood" 2>/dev/null
must_be_same 1 among "$work/file"
ok "strangers and idle programs take what they are given, and the node goes on"
kill_nodes 1

# --- 0, 1 and 2 -----------------------------------------------------------------------------------------------------

"$SHOAL" node -d "$work/1" --listen "127.0.0.1:$port" <&- >&- 2>&- &
echo $! >"$work/1.pid"
pids="$pids $!"
serves() {
    "$SHOAL" stat -d "$work/1" among >/dev/null 2>&1
}
wait_for 30 "a node without input and output" serves
for fd in 0 1 2; do
    [ "$(readlink "/proc/$(pid_of 1)/fd/$fd")" = /dev/null ] || fail "descriptor $fd is $(readlink "/proc/$(pid_of 1)/fd/$fd")"
done
grep -rqs 'ready:' "$work/1/lock" "$work/1/identity" && fail "the ready line went into a file of the node"
ok "a node whose descriptors 0, 1 and 2 are closed has other ones there"
closed_output() { # WHAT COMMAND...: fails, because there is nowhere to write to, and says so
    run sh -c 'exec "$@" >&-' sh "$SHOAL" "$@"
    [ "$status" -eq 1 ] || fail "$1 without an output: exit status $status"
    said_once 'output' "$1 without an output" "$work/stderr"
}
closed_output ls -d "$work/1"
closed_output status -d "$work/1"
closed_output stat -d "$work/1" among
closed_output get -d "$work/1" among -
closed_output version
run sh -c 'exec "$@" <&-' sh "$SHOAL" put -d "$work/1" - nothing
[ "$status" -eq 1 ] || fail "put - without an input: exit status $status"
for command in "ls -d $work/1" "status -d $work/1" "invite -d $work/1" "rm -d $work/1 among" "help" "version" "node -d $work/1"; do
    # shellcheck disable=SC2086 # a list
    "$SHOAL" $command <&- >&- 2>&-
    status=$?
    [ "$status" -lt 128 ] || fail "$command without any of 0, 1 and 2: exit status $status"
done
refused 3 'no such file' "what was removed without a word" "$SHOAL" stat -d "$work/1" among
put 1 "$work/file" after || fail "a put after all that"
must_be_same 1 after "$work/file"
ok "no command takes a socket or a file for an input or output that was closed"
