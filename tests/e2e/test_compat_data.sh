#!/bin/sh
# The data directories of every released format open whole: see tests/compat/README.md.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

for expected in "$compat"/*/*.contents; do
    fixture=${expected%.contents}
    what=${fixture#"$compat"/}
    unpack "$fixture.tar.xz"
    start_unpacked
    readers=
    for n in $nodes; do
        contents "$n" >"$work/contents.$n" &
        readers="$readers $!"
    done
    # shellcheck disable=SC2086 # a list
    wait $readers
    for n in $nodes; do
        diff -u "$expected" "$work/contents.$n" || fail "$what: node $n serves other data than was stored"
        [ "$(status_json "$n" '[.damage[].found] | add')" = 0 ] || fail "$what: node $n reports corruption"
    done
    if [ -f "$fixture.records" ]; then
        records 2 | diff -u "$fixture.records" - || fail "$what: the clients, keys or jobs differ"
    fi
    echo stale >"$work/stale"
    expect 1 "$what: a stale fencing token is still refused" shoal 1 put --fence guard:1 "$work/stale" files/fenced
    [ "$(shoal 1 cat files/fenced)" = fenced ] || fail "$what: a stale fencing token replaced a file"
    expect 0 "$what: a removed file can be restored" shoal 1 undo kept/removed
    [ "$(shoal 1 counter add visits)" = 43 ] || fail "$what: the counter does not continue from 42"
    stop_unpacked
    ok "$what opens whole"
done
