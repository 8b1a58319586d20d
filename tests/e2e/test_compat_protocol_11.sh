#!/bin/sh
# A store with the rows of protocol 11 opens, and a backup of format 4 is restored.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup_lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

check_swarm() { # N
    [ "$(SHOAL_S3_SSE_KEYS_FILE=$work/sse.keys shoal "$1" cat required/file)" = secret ] || fail "the object differs"
    [ "$(shoal "$1" cat tree/file)" = second ] || fail "the file differs"
    [ "$(shoal "$1" bucket --json stat tree | jq -r '.layout + " " + .sse')" = 'fs default' ] || fail "the kind differs"
    refused 1 'plain text' "node $1 refuses plain text" put_text "$1" required/plain text
}

unpack "$compat/protocol-11/node.tar.xz"
start_unpacked
check_swarm 1
found 2 --arcs 2 --replicas 1
expect 0 "a restore" shoal 2 restore "$work/backup-4"
check_swarm 2

# The listing has ended when --at uses the summaries of its objects. MALLOC_PERTURB_ overwrites freed memory.
export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys" MALLOC_PERTURB_=85 GLIBC_TUNABLES=glibc.malloc.tcache_count=0
expect 0 "an encrypted folder at a time" shoal 1 get -r --at now required/ "$work/at"
[ "$(cat "$work/at/file")" = secret ] || fail "the object of that time differs"

stop_node 1
stop_node 2
unpack "$compat/protocol-11/tree.tar.xz"
start_unpacked
[ "$(shoal 1 cat tree/in/file)" = first ] || fail "the file that was rolled back differs"
expect 0 "another rollback" shoal 1 snapshot rollback tree second
[ "$(shoal 1 cat tree/in/file)" = second ] || fail "the file of the later snapshot differs"

settings() { # N
    shoal "$1" space stat --json kept | jq -c '[.size_max, .history_ms_max, .history_changes_max, .history_size_max]'
}

stop_node 1
unpack "$compat/protocol-11/spaces.tar.xz"
start_unpacked
[ "$(shoal 1 kv get kept k)" = second ] || fail "the key differs"
[ "$(shoal 1 kv get --at "$(shoal 1 space stat --json kept | jq .oldest)" kept k)" = first ] || fail "the old value differs"
found 3 --arcs 2 --replicas 1
expect 0 "a restore of history settings" shoal 3 restore "$work/backup-spaces"
for node in 1 3; do
    [ "$(settings $node)" = '[2147483648,null,null,268435456]' ] || fail "node $node has the settings $(settings $node)"
done

# As JSON text, these keys sort in another order. Two of their values fill a transaction.
head -c 32768 /dev/zero >"$work/value"
for key in 'a' 'a 1' 'a 2' 'a"' 'a#'; do
    must shoal 3 kv put kept "$key" <"$work/value"
done
expect 0 "a backup" shoal 3 backup "$work/again"
grep -q '"format":4' "$work/again/shoal-backup" || fail "a backup with history settings has an earlier format"
found 4 --arcs 2 --replicas 1
expect 0 "its restore" shoal 4 restore "$work/again"
[ "$(settings 4)" = "$(settings 3)" ] || fail "a new backup loses the settings"
shoal 4 kv ls --json kept | jq -e 'map(.revision) | . == sort and first < last' >/dev/null || fail "keys are restored out of order"
