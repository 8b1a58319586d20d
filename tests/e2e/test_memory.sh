#!/bin/sh
# An allocation fails, each time another one between the start of a node and the end of some requests: the outcome must be
# the one that node/README.md gives for its kind, and nothing acknowledged is lost.
# POINTS: how many of them are tried (default 40).
. "$(dirname "$0")/lib.sh"
[ -z "${SANITIZE:-}" ] || {
    echo "skip: a sanitizer has an allocator of its own"
    exit 77
}
preload=$TOOLS/libfail_malloc.so
[ -f "$preload" ] || {
    echo "skip: $preload is not built"
    exit 77
}
points=${POINTS:-40}
random_file "$work/small" 3000
random_file "$work/large" 2500000
"$SHOAL" init -d "$work/1" --arcs 8 >/dev/null || fail "no swarm is founded"
port=$("$TOOLS/stranger" port)
echo "$port" >"$work/1.port"

# node_that_fails NUMBER: node 1, of which that allocation fails.
node_that_fails() {
    : >"$work/1.out"
    : >"$work/1.log"
    : >"$work/kind"
    FAIL_MALLOC_KIND=$work/kind FAIL_MALLOC=$1 FAIL_MALLOC_COUNT=$work/count LD_PRELOAD=$preload "$SHOAL" node -d "$work/1" \
        --listen "127.0.0.1:$port" </dev/null >>"$work/1.out" 2>>"$work/1.log" &
    echo $! >"$work/1.pid"
    pids="$pids $!"
    wait_for 60 "node 1 ready or gone" ready_or_gone 1
}

# What is acknowledged is written down: name and file.
: >"$work/acknowledged"
use() { # POINT
    timeout 20 "$SHOAL" put -d "$work/1" "$work/small" "small/$1" >/dev/null 2>&1 && echo "small/$1 small" >>"$work/acknowledged"
    timeout 20 "$SHOAL" put -d "$work/1" "$work/large" "large/$1" >/dev/null 2>&1 && echo "large/$1 large" >>"$work/acknowledged"
    timeout 20 "$SHOAL" get -d "$work/1" "large/$1" - 2>/dev/null >"$work/got" && ! cmp -s "$work/got" "$work/large" &&
        fail "a get that says it is done gave other bytes"
    timeout 20 "$SHOAL" ls -d "$work/1" small/ >/dev/null 2>&1
    timeout 20 "$SHOAL" status -d "$work/1" >/dev/null 2>&1
}

node_that_fails 0
use 0
stop_node 1
total=$(cat "$work/count")
[ "$total" -gt 500 ] || fail "only $total allocations were counted"

point=1 ended=0 lived=0 seed=$((total / points))
while [ "$point" -le "$points" ]; do
    number=$(((point - 1) * seed + 1 + (point * 7919) % seed))
    node_that_fails "$number"
    phase=starting
    [ -s "$work/kind" ] || phase=serving
    gone "$(pid_of 1)" || use "$point"
    if gone "$(pid_of 1)"; then
        wait "$(pid_of 1)"
        code=$?
        case $phase:$(cat "$work/kind"):$code in
        *:small:134 | *:writer:134 | *:small:1 | *:writer:1 | starting:large:1) ;;
        *) fail "allocation $number ($(cat "$work/kind")) failed while $phase, and the node ended with status $code" ;;
        esac
        [ "$(grep -c '^shoal: ' "$work/1.log")" -eq 1 ] && grep -Eq '^shoal: .*(out of|Cannot allocate) memory' "$work/1.log" || {
            cat "$work/1.log"
            fail "allocation $number failed, and the node did not say so in one sentence"
        }
        ended=$((ended + 1))
    else
        stop_node 1
        [ "$status" -eq 0 ] || fail "allocation $number failed, and the node stopped with status $status"
        lived=$((lived + 1))
    fi
    point=$((point + 1))
done
: >"$work/1.log" # that it ended is what was wanted
start 1
while read -r name file; do
    must_be_same 1 "$name" "$work/$file"
done <"$work/acknowledged"
ok "$points of $total allocations failed: $ended ended the node, $lived did not; $(wc -l <"$work/acknowledged") files, all there"
