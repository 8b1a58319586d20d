#!/bin/sh
# Programs by the thousand that begin a put and fall silent, ask for a file and read nothing, or say nothing at all: a
# node keeps its memory, goes on serving whoever works, and always answers whoever looks after it. In full, by hand:
#
#     PUTS=200 SHOAL=build/dev/shoal sh tests/e2e/test_crowd.sh
. "$(dirname "$0")/lib.sh"
IDLE=${IDLE:-1000}     # that ask nothing
HALVES=${HALVES:-800}  # that send half of a file of 3 MiB; a node admits 819 uploads
DEAF=${DEAF:-200}      # that read nothing of 10 MiB
PUTS=${PUTS:-4}        # of 10 MiB, at once, by programs that work
PRIVATE_MIB=200
[ "$(ulimit -Hn)" = unlimited ] || [ "$(ulimit -Hn)" -ge $((2 * (IDLE + HALVES + DEAF))) ] || {
    echo "SKIP  too few file descriptors"
    exit 77
}
random_file "$work/file" 10000000

private_mib() {
    awk '/^Private_Dirty/ {print int($2 / 1024)}' "/proc/$(pid_of 1)/smaps_rollup"
}

# answers WHAT: whoever asks how the swarm is hears it within a second; memory is looked at on the way.
longest=0
most=0
answers() {
    local since took mib
    since=$(now)
    "$SHOAL" status -d "$work/1" --json >"$work/status"
    took=$(($(now) - since))
    grep -q '"members"' "$work/status" || fail "no answer to 'status' $1"
    longest=$((took > longest ? took : longest))
    mib=$(private_mib)
    most=$((mib > most ? mib : most))
}

found 1 --arcs 16
put 1 "$work/file" large || fail "a put into an empty node"
before=$(private_mib)
"$TOOLS/crowd" "$work/1/shoal.sock" "$IDLE" "$HALVES" "$DEAF" large 600 >"$work/crowd" &
crowd=$!
pids="$pids $crowd"
wait_for 60 "everybody has come" grep -q there "$work/crowd"
answers "in the crowd"
puts=
i=0
while [ "$i" -lt "$PUTS" ]; do
    put 1 "$work/file" "file$i" 2>"$work/put$i" &
    puts="$puts $!"
    i=$((i + 1))
done
for pid in $puts; do
    while running "$pid"; do
        answers "while puts wait in line"
        sleep 0.2
    done
    wait "$pid" || fail "a put is refused: $(cat "$work"/put*)"
done
same 1 file0 "$work/file" || fail "what was put in the crowd is not what is there"
ok "$PUTS puts beside $((IDLE + HALVES + DEAF)) programs that stand still"
[ -n "${SANITIZE:-}" ] || [ "$most" -lt $PRIVATE_MIB ] || fail "the node takes $most MiB, more than $PRIVATE_MIB"
ok "the node took $most MiB at most, and answered 'status' within $((longest * 10)) ms"

kill "$crowd"
wait "$crowd" 2>/dev/null
given_back() {
    [ "$(private_mib)" -le $((before + 20)) ]
}
[ -n "${SANITIZE:-}" ] || wait_for 60 "memory given back" given_back
ok "afterwards it has $(private_mib) MiB again, of $before before"
kill_nodes 1

# --- no place left --------------------------------------------------------------------------------------------------

: >"$work/1.out"
sh -c 'ulimit -n 200 && exec "$0" node -d "$1" --listen 127.0.0.1:0' "$SHOAL" "$work/1" </dev/null \
    >>"$work/1.out" 2>>"$work/1.log" &
echo $! >"$work/1.pid"
pids="$pids $!"
await 1
# full_of WHAT IDLE HALVES: more programs than there are places, and 'status' is answered.
full_of() {
    "$TOOLS/crowd" "$work/1/shoal.sock" "$2" "$3" 0 large 600 >"$work/crowd" &
    crowd=$!
    pids="$pids $crowd"
    wait_for 60 "everybody has come" grep -q there "$work/crowd"
    answers "when all places are taken by $1"
    ok "'status' is answered when all places are taken by $1"
}
full_of "programs that say nothing" 300 0
put 1 "$work/file" late || fail "a put finds no place among programs that say nothing"
kill "$crowd"
wait "$crowd" 2>/dev/null
full_of "half puts" 0 80
kill "$crowd"
