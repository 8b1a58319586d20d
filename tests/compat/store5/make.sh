#!/bin/sh
# Makes nodes.tar.xz with the program $SHOAL: three nodes of protocol 9 and store format 5, with storage policies,
# compressed chunks, and shards that were written directly and by conversion.
# shellcheck shell=dash disable=SC2154,SC2034 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(cd "$(dirname "$0")/../../e2e" && pwd)
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/lib.sh"

store() { # BUCKET SETTING...
    shoal 1 bucket create "$@" 2>/dev/null || fail "bucket $1 cannot be created"
    content_of "$1" >"$work/file"
    put 1 "$work/file" "$1/file" || fail "$1/file cannot be stored"
}

has_size() { # BUCKET
    [ "$(stored_size_of 1 "$1")" = "$CODED_SIZE" ]
}

swarm 3 --arcs 2
store packed compress=zstd
store coded class=coded
store converted
store later class=coded after=36500d
shoal 1 bucket set converted class=coded after=1s 2>/dev/null || fail "the class cannot be set"
wait_for 180 "shards at write" has_size coded
wait_for 180 "shards by conversion" has_size converted
await_healthy 1 3
describe_buckets 1 >"$compat/store5/buckets.txt"
nodes='1 2 3'
stop_unpacked
pack "$compat/store5/nodes.tar.xz" 1 2 3
