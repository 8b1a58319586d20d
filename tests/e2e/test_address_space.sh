#!/bin/sh
# Address space is a budget: where the system gives little of it, however large the disk is, a node starts all the same,
# says what it can keep, refuses what is more, and goes on.
. "$(dirname "$0")/lib.sh"
[ -z "${SANITIZE:-}" ] || {
    echo "skip: a sanitizer takes all address space there is"
    exit 77
}

"$SHOAL" init -d "$work/1" --arcs 16 >/dev/null || fail "no swarm is founded"
port=$("$TOOLS/stranger" port)
echo "$port" >"$work/1.port"

# limited KIB
limited() {
    : >"$work/1.out"
    sh -c 'ulimit -v '"$1"' && exec "$0" node -d "$1" --listen "127.0.0.1:$2"' "$SHOAL" "$work/1" "$port" \
        </dev/null >>"$work/1.out" 2>>"$work/1.log" &
    echo $! >"$work/1.pid"
    pids="$pids $!"
}

limited 500000
wait_for 20 "a node without address space ends" gone "$(pid_of 1)"
tail -n 1 "$work/1.log" | grep -q 'out of memory or address space (see ulimit -v)' || {
    cat "$work/1.log"
    fail "a node without address space does not say so"
}
ok "too little: $(tail -n 1 "$work/1.log")"

# A disk has hundreds of times as much; the swarm was founded without a limit, and what it has is small.
limited 1100000
await 1
grep -q 'address space limits this node to .* of names and .* of chunks' "$work/1.log" ||
    fail "the log does not tell that what may be kept is less"
ok "little: $(sed -n 's/^[^ ]* //; /address space/p' "$work/1.log" | tail -n 1)"
random_file "$work/file" 8000000
stored=0
while [ "$stored" -lt 60 ]; do
    { head -c $((stored + 1)) /dev/zero && cat "$work/file"; } >"$work/one"
    tail -c +$((stored * 100000 + 1)) "$work/file" >>"$work/one"
    run put 1 "$work/one" "fill/$stored"
    [ "$status" -eq 0 ] || break
    stored=$((stored + 1))
done
[ "$stored" -ge 2 ] && [ "$stored" -lt 60 ] || fail "$stored files of 8 MB and more fit: $(cat "$work/stderr")"
said_once "no space|full" "no address space left" "$work/stderr"
gone "$(pid_of 1)" && fail "the node has ended because its address space is full"
ok "full after $stored files"
"$SHOAL" rm -d "$work/1" fill/0 || fail "cannot remove where address space is full"
fits() {
    run put 1 "$work/file" again
    [ "$status" -eq 0 ]
}
wait_for 30 "room after a file was removed" fits
must_be_same 1 again "$work/file"
kill_nodes 1
start 1
must_be_same 1 again "$work/file"
ok "all of it is there when the limit is gone"
