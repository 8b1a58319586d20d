#!/bin/sh
# Made the status, the remembered swarm and the stored record of a two-way sync in format 1. Run it with SHOAL set to the
# program, under a neutral host name.
# shellcheck shell=dash source=tests/e2e/lib.sh
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../../e2e/lib.sh"
export XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1

found 1 --arcs 4
shoal 1 invite --client --prefix docs/family/ | "$SHOAL" login --as laptop || fail "no login"
mkdir Family
for i in 1 2 3 4 5; do echo "$i" >"Family/$i"; done
expect 0 "a success" "$SHOAL" sync -s laptop --two-way Family docs/family/
rm Family/*
expect 1 "a hold" "$SHOAL" sync --two-way Family
cp Family/.shoal-sync/status Family/.shoal-sync/swarm "$here"
shoal 1 kv get docs/family/.shoal-sync "$(shoal 1 sync --status --json | jq -r '.[0].id')" >"$here/record"
