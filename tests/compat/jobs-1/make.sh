#!/bin/sh
# Made node.tar.xz: two schedules with owners, of which one is revoked, a run with inputs, and a list that has claimed a name.
# shellcheck shell=dash disable=SC2154,SC2016,SC2034 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/isolated.sh"
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/../../e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1" XDG_CONFIG_HOME="$work/config"

found 1 --arcs 2 --replicas 1
start_agent north --address 127.0.0.1
for name in bob carol; do
    "$SHOAL" invite --client --name "$name" | env -u SHOAL_DATA "$SHOAL" login --as "$name" || fail "$name cannot log in"
    expect 0 "a schedule of $name" "$SHOAL" job -s "$name" add "of-$name" --cron @yearly --grant app/ -- true
done
expect 0 'a revocation' "$SHOAL" client revoke bob
for name in file days/a days/b; do
    echo "$name" | put 1 - "in/$name" || fail "cannot store"
done
expect 0 'a schedule with inputs' "$SHOAL" job add reader --cron @yearly --in in/file --in in/days/ -- true
expect 0 'its run' "$SHOAL" job run reader
expect 0 'its stop' "$SHOAL" job stop reader
printf 'a\nb\n' >"$work/list"
expect 0 'a list' "$SHOAL" run --name first --each "$work/list" --out res/ -- sh -c 'touch "res/$1"' sh {}
stop_agents
nodes=1
stop_unpacked
pack "$compat/jobs-1/node.tar.xz" 1
