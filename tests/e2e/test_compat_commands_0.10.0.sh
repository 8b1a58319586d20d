#!/bin/sh
# What release 0.10.0 adds to the earlier test_compat_commands_*.sh: the exit codes, JSON fields and metric names of
# automatic retention, ignored files, the trash, and the owners of jobs. It must pass unchanged with every later release.
# RECORD=1 writes the lists in tests/compat/0.10.0 instead of checking them.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
release=0.10.0
. "$e2e/../compat/commands_lib.sh"

found 1 --arcs 2 --replicas 1
await_healthy 1 1
pin status status --json

mkdir a
for file in 1 2 3 4 5 private; do
    echo "$file" >"a/$file"
done
echo private >a/.shoalignore
pin put put -r --json a docs/
exits 3 stat docs/private
exits 0 put -r --no-ignore a all/
exits 0 stat all/private
exits 2 cp docs/1 a/1
ok "ignored files, and operands that could be local"

pin bucket bucket --json stat docs
pin buckets bucket --json ls
exits 0 rm -r all/
exits 0 undo -r --since @0 all/
exits 0 stat all/1
exits 0 bucket set all versions=1 keep=1h
exits 0 bucket set all keep=automatic
ok "automatic retention"

echo edited >a/1
pin get get -r --json --trash trash docs/ a
exits 0 get -r --no-trash docs/ a
pin sync sync --delete --json a docs/
rm a/1 a/2 a/3 a/4 a/5
exits 1 sync --delete a docs/
exits 0 sync --delete --no-hold a docs/
ok "the trash, and held deletions"

mkdir b
echo content >b/file
exits 0 sync --two-way b shared/
pin machines sync --status --json
ok "the status of a two-way sync"

export SHOAL_JOB_KEY="$work/job.key"
exits 0 job key
exits 0 job add nightly --cron @daily --on nowhere --pin shared/file -- true
pin job job --json show nightly
pin adopt job --json adopt nightly
exits 0 invite --client --name laptop
mv stdout ticket
expect 0 "a login" "$SHOAL" login --as laptop <ticket
pin revoke client revoke --json laptop
ok "the owners of jobs"

shoal 1 metrics | sed -n 's/^# TYPE //p' | compare metrics.txt || fail "these metrics are missing"
compare_json
ok "the metric names and the JSON fields are unchanged"
