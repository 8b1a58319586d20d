#!/bin/sh
# The old versions of the previous release outlast a rolling upgrade, and its client can use those of this release.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/upgrade_lib.sh"
need_previous
removed=

leave() { # PROGRAM N NAME
    { seq 20000 && echo "$3"; } | "$1" put -d "$work/$2" - "$3" >/dev/null || fail "cannot store $3"
    expect 0 "the removal of $3" "$1" rm -d "$work/$2" "$3"
    removed="$removed $3"
}

expect_all_kept() { # N
    local program name version
    for program in "$old" "$new"; do
        for name in $removed; do
            version=$("$program" ls -d "$work/$1" --versions --json "$name" | jq -r '.[].version')
            [ "$("$program" get -d "$work/$1" --version "$version" "$name" - | tail -n 1)" = "$name" ] ||
                fail "$program cannot read the old version of $name at node $1"
        done
        expect 0 'a listing of buckets' "$program" bucket -d "$work/$1" stat automatic
    done
}

SHOAL=$old
swarm 3 --arcs 4
await_healthy 1 3
expect 0 'a chosen retention' shoal 1 bucket create chosen keep=7d
leave "$old" 1 automatic/before
leave "$old" 1 chosen/before
for node in 1 2 3; do
    leave "$new" "$node" "automatic/old-node-$node"
    restart_with "$new" "$node"
    await_healthy "$node" 3
    leave "$new" "$node" "automatic/new-node-$node"
    expect_all_kept $((node % 3 + 1))
done
ok "old versions outlast each restart"

SHOAL=$new
await_protocol "$newest_protocol" 1 2 3
leave "$new" 1 automatic/after
expect_all_kept 2
expect 0 'an undo by the previous client' "$old" undo -d "$work/3" automatic/after
ok "both clients read them after the upgrade"
