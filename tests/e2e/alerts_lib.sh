# What the tests of alerts share. Their nodes report to a stand-in for systemd, and run on clocks that can skip time.
# shellcheck shell=dash disable=SC2154
ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0
export XDG_CONFIG_HOME="$work/config"
head -c 8 /dev/zero >"$work/skipped"
real=$SHOAL
SHOAL=$work/skipping
cat >"$SHOAL" <<EOF
#!/bin/sh
[ "\$1" != node ] || export LD_PRELOAD="$TOOLS/libsuspend.so" SUSPENDED="$work/skipped" NOTIFY_SOCKET="$work/systemd"
exec "$real" "\$@"
EOF
chmod +x "$SHOAL"

python3 -u -c 'import socket, sys
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind(sys.argv[1])
while True:
    print(listener.recv(4096).decode())' "$work/systemd" >"$work/systemd.log" &
pids="$pids $!"
wait_for 20 "the socket of systemd" test -S "$work/systemd"

pass_minutes() { # COUNT
    python3 -c 'import mmap, sys
with open(sys.argv[1], "r+b") as file:
    memoryview(mmap.mmap(file.fileno(), 8)).cast("q")[0] += 60 * int(sys.argv[2])' "$work/skipped" "$1"
}

gauge_is() { # N NAME VALUE
    shoal "$1" metrics >"$work/metrics" && grep -qx "shoal_$2 $3" "$work/metrics"
}

status_line_has() { # N PATTERN
    grep "^STATUS=node $1 " "$work/systemd.log" | tail -n 1 | grep -qE -- "$2"
}

# await_verdict N NUMBER PATTERN: the gauge and systemd's status line of node N show a verdict.
await_verdict() {
    wait_for 150 "the status line of node $1 has '$3'" status_line_has "$1" ": $3"
    wait_for 150 "the gauge of node $1 is $2" gauge_is "$1" verdict "$2"
}

# warns COUNT PATTERN COMMAND...: the command succeeds, prints JSON, and warns of the swarm so many times.
warns() {
    local count=$1 pattern=$2
    shift 2
    run "$@" --json
    [ "$status" -eq 0 ] || fail "exit status $status: $*: $(cat "$work/stderr")"
    jq -e . "$work/stdout" >/dev/null || fail "no JSON: $*"
    [ "$(grep -c "warning: .*the swarm is $pattern" "$work/stderr")" -eq "$count" ] ||
        fail "not $count warnings: $*: $(cat "$work/stderr")"
}

mkdir "$work/tree"
echo text >"$work/tree/file"
