#!/bin/sh
# Arcs lose their quorum for good. 'remove' and 'status' state that, and their advice brings every file back.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

shows() { # N FILTER
    [ "$(status_json "$1" "$2")" = true ]
}

mkdir "$work/in"
for i in $(seq 30); do
    random_file "$work/in/$i" $((i % 3 == 0 ? 500 : 40000))
done
swarm 3 --arcs 8 --replicas 2
shoal 1 put -r "$work/in" docs/ >/dev/null 2>&1 || fail "cannot store"
await_healthy 1 3

expect 0 "a forced dry run for a running node" shoal 1 remove --dry-run --force 2
grep -q 'cannot spare it' "$work/stdout" || fail "the dry run promises a rebuild: $(cat "$work/stdout")"

# A removal needs the root group, so find the one node that is not in it. With so few arcs, a refusal lists all groups.
for lost in 1 2 3; do
    first=$((lost % 3 + 1))
    second=$((first % 3 + 1))
    run shoal "$first" ok-to-stop "$lost"
    grep -q 'the member table' "$work/stdout" "$work/stderr" || break
done
kill_nodes "$lost"

advises_rescue='.verdict.reasons[0].remedy | test("shoal abandon")'
wait_for 60 "the advice for a dead node" shows "$first" "$advises_rescue"
refused 1 'no removal restores a quorum' "the refusal does not advise --force" shoal "$first" remove "$lost"
expect 0 "a forced removal" shoal "$first" remove --force "$lost"
grep -q 'stay unavailable' "$work/stderr" || fail "the forced removal does not warn: $(cat "$work/stderr")"
wait_for 60 "the cause and the advice after the removal" shows "$first" \
    "(.verdict.reasons[0].what | test(\"have been removed\")) and ($advises_rescue)"
shows "$first" '[.verdict.reasons[].remedy, .tolerance.remedy] | all(test("^wait") | not)' ||
    fail "the status advises to wait: $(shoal "$first" status)"

expect 0 "the advised rescue" settled shoal "$first" abandon --yes
wait_for 120 "the verdict ok" says "$second" 0 '^ok'
for i in $(seq 30); do
    same "$second" "docs/$i" "$work/in/$i" || fail "docs/$i is not back"
done
ok "every file is back"
