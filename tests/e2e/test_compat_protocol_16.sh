#!/bin/sh
# The flag of history keeps its meaning: a further write would displace versions without it.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

unpack "$compat/protocol-16/node.tar.xz"
start 1
for bucket in flat tree; do
    versions=$(shoal 1 ls --versions --json "$bucket/numbers" | jq -r '.[].version')
    echo new | put 1 - "$bucket/numbers" >/dev/null || fail "cannot store"
    expect 0 'a removal' shoal 1 rm "$bucket/numbers"
    for version in $versions; do
        shoal 1 get --version "$version" "$bucket/numbers" - || fail "a version in $bucket is gone"
    done >"$work/read"
    [ "$(cat "$work/read")" = "$(seq 30 && seq 20000 && seq 10)" ] || fail "the versions in $bucket differ"
done
ok "history outlasts a later write"
