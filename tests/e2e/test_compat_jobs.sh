#!/bin/sh
# The stored owners of jobs, their stops, the claims of outputs and the versions of runs keep their meaning.
# shellcheck shell=dash disable=SC2154,SC2015,SC2016 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"
. "$(dirname "$0")/jobs_lib.sh"
export SHOAL_DATA="$work/1"

# records FOLDER: the last part of each record's name, and the digest of its content.
records() {
    local name
    for name in $("$SHOAL" ls -r "$1" | grep -E '/(claim/|input\.)[0-9a-f]*$'); do
        echo "${name##*/} $(stat_json 1 "$name" .digest)"
    done
}

unpack "$compat/jobs-1/node.tar.xz"
start 1
job_shows of-bob '.owner == "bob" and .disowned' && job_shows of-carol '.owner == "carol" and .state == "pending"' ||
    fail "the owners differ"
expect 0 'an adoption' "$SHOAL" job adopt of-bob
job_shows of-bob '.state == "pending"' || fail "the job has not resumed"
expect 0 'a revocation' "$SHOAL" client revoke carol
job_shows of-carol .disowned || fail "the job continues"

claims=$(records jobs/default/first/)
files=$("$SHOAL" ls jobs/default/reader/)
start_agent south
printf 'a\nb\n' >"$work/list"
expect 0 'the same list' "$SHOAL" run --name second --each "$work/list" --out res/ -- sh -c 'touch "res/$1"' sh {}
[ -n "$claims" ] && [ "$claims" = "$(records jobs/default/second/)" ] || fail "the claims differ"

expect 0 'the same schedule' "$SHOAL" job add reader --cron @yearly --in in/file --in in/days/ -- true
expect 0 'its second run' "$SHOAL" job run reader --wait 60s
[ "$(records "${files}task/0/" | wc -l)" -eq 2 ] && [ "$(records "${files}task/0/")" = "$(records "${files}task/1/")" ] ||
    fail "the records of two runs with the same versions differ"
stop_agents
