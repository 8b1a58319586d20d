#!/bin/sh
# A revoked S3 key is no reason to keep an old disk, but a key that the swarm has lost is one.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"

is_after() { # SECONDS
    [ "$(date +%s)" -gt "$1" ]
}

create_key() { # NAME
    must shoal 1 key new "$1"
    wait_for 5 "the next second" is_after "$(date +%s)"
}

swarm 3 --arcs 1
create_key revoked
must put_text 1 docs/kept text
await_healthy 1 3
stop_node 2
cp -a --sparse=always "$work/2" "$work/early"
start 2
await_healthy 1 3
must shoal 1 key rm revoked
expect 0 "a disk with a revoked key" shoal 1 reclaim "$work/early"
reports 'key revoked: it was revoked'
expect 0 "the same with --yes" shoal 1 reclaim --yes "$work/early"
expect 3 "the key stays revoked" shoal 1 key rm revoked

create_key returns
await_healthy 3 3
wait_for 60 "the key on node 3" shoal 3 kv get --stale s3-system/config key/returns >/dev/null
stop_node 3
must shoal 1 key rm returns
stop_node 2
cp -a --sparse=always "$work/2" "$work/revoking"
start 2
create_key lost
kill_nodes 1 2
start 3
give_up 3 1 2
expect 0 "a revoked key after a rescue" shoal 3 reclaim "$work/early"
run shoal 3 reclaim "$work/revoking"
reports "key returns: only the swarm has it.*shoal key rm"
expect 0 "the lost revocation is repeated" shoal 3 key rm returns
expect 7 "a disk with a lost key" shoal 3 reclaim --yes "$work/1"
reports 'key lost: .*unless it was revoked'
expect 0 "the remedy" shoal 3 reclaim --yes --add-keys lost "$work/1"
