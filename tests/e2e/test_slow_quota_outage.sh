#!/bin/sh
# A quota still applies while some arcs of its bucket are unreachable.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

has_settled() {
    [ "$(status_json 1 '[.verdict.reasons[].name] | index("moving")')" = null ]
}

swarm 3 --arcs 16 --replicas 1
wait_for 60 "the arcs have moved" has_settled
echo text >"$work/file"
put 1 "$work/file" full/0 || fail "cannot store"
victim=$(stat_json 1 full/0 .leader)
other=$((victim % 3 + 1))

set -- # the names on the other nodes
for n in $(seq 40); do
    put 1 "$work/file" "full/$n" || fail "cannot store"
    [ "$(stat_json 1 "full/$n" .leader)" -eq "$victim" ] || set -- "$@" "full/$n"
done
[ $# -ge 2 ] || fail "the bucket is not spread over the nodes"

expect 0 "two of those names become free" shoal "$other" rm "$1" "$2"
expect 0 "a quota" shoal "$other" bucket set full files=$(($# - 1))
kill_nodes "$victim"
expect 0 "the reachable arcs accept a file within the quota" put "$other" "$work/file" "$1"
refused 1 'is full' "they refuse a file beyond it" put "$other" "$work/file" "$2"
