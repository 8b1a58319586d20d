#!/bin/sh
# The storage policy of a bucket: its settings, compression on real nodes, and backup and restore.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

policy_is() { # N BUCKET 'CLASS AFTER_SECONDS COMPRESS'
    found=$(shoal "$1" bucket --json stat "$2" | jq -r '"\(.class) \(.after_seconds) \(.compress)"')
    [ "$found" = "$3" ] || fail "bucket $2 has the policy '$found' instead of '$3'"
}

swarm 3 --arcs 4

# --- settings -------------------------------------------------------------------------------------------------------

expect 0 "a bucket" shoal 1 bucket create cold
policy_is 2 cold 'replicated 0 none'
refused 2 'give replicated or coded' "an unknown class" shoal 1 bucket set cold class=glacier
refused 2 'give zstd or none' "an unknown compression" shoal 1 bucket set cold compress=lz4
refused 2 'such as 12h' "a delay without a unit" shoal 1 bucket set cold class=coded after=5
refused 2 'after= needs class=coded' "a delay alone" shoal 1 bucket set cold after=1h size=1GB
[ "$(shoal 1 bucket --json stat cold | jq .size_max)" = 0 ] || fail "a refused command changed the quota"
expect 0 "a coded bucket" shoal 1 bucket set cold class=coded after=7d
grep -q "rescue' needs 2 of the 3 disks" "$work/stderr" || fail "no warning about coded data"
expect 0 "compression" shoal 2 bucket set cold compress=zstd
expect 0 "a quota" shoal 3 bucket set cold size=1GB
policy_is 1 cold 'coded 604800 zstd'
shoal 1 bucket stat cold | grep -q '^class     coded, after 7' || fail "stat does not show the class"
[ "$(shoal 1 bucket --json ls | jq -r '.[0].class')" = coded ] || fail "ls does not show the class"
expect 0 "back to replicas" shoal 1 bucket set cold class=replicated
policy_is 3 cold 'replicated 0 zstd'
expect 0 "the defaults, spelled out" shoal 1 bucket set cold class=replicated after=0
expect 0 "no delay alone" shoal 1 bucket set cold after=0
policy_is 3 cold 'replicated 0 zstd'
expect 0 "its removal" shoal 1 bucket rm cold
expect 0 "the same name again" shoal 1 bucket create cold
policy_is 2 cold 'replicated 0 none'
ok "each setting changes only itself, and ends with its bucket"

# --- compression ----------------------------------------------------------------------------------------------------

stored() { # N PREFIX
    shoal "$1" du --json --stored "$2" 2>"$work/warning" | jq '.[-1].stored_size'
}

stored_is() { # N PREFIX BYTES
    [ "$(stored "$1" "$2")" = "$3" ]
}

MIB=1048576
WHOLE=$((3 * 2 * (MIB + 16))) # two chunks with their headers, on three nodes
seq 1 400000 | head -c $((2 * MIB)) >"$work/text"
random_file "$work/noise" $((2 * MIB))
put 1 "$work/text" cold/old/text
wait_for 30 "three whole copies" stored_is 2 cold/old/ $WHOLE
expect 0 "compression of a bucket with files" shoal 1 bucket set cold compress=zstd
put 1 "$work/noise" cold/noise/a
wait_for 30 "random data stays whole" stored_is 2 cold/noise/ $WHOLE
stored_is 2 cold/old/ $WHOLE || fail "a setting changed an existing file"

shrunk() {
    [ "$(stored 1 cold/old/)" -lt $MIB ] # no whole copy is left
}
put 1 "$work/noise" cold/noise/b # after a duplicate, the node asks the replicas before it sends a chunk
put 1 "$work/text" cold/old/text
wait_for 30 "putting a file again compresses it" shrunk
packed=$(stored 1 cold/old/)
for node in 1 2 3; do
    must_be_same "$node" cold/old/text "$work/text"
done
[ "$(shoal 2 bucket --json --stored stat cold | jq .stored_size)" = $((2 * WHOLE + packed)) ] || fail "bucket stat --stored"
[ "$(shoal 2 du --json cold/old/ | jq -c '.[-1] | keys')" = '["files","name","size"]' ] || fail "du has a new field"
refused 3 "nothing below 'nosuch'" "du --stored of a name that does not exist" shoal 2 du --stored nosuch
refused 3 "nothing below 'cold/nosuch/'" "and of a folder" shoal 2 du --stored --json cold/nosuch/
[ ! -s "$work/stdout" ] || fail "du prints a result together with its error"
expect 0 "plain du keeps its released exit status" shoal 2 du nosuch
ok "text takes $packed bytes instead of $WHOLE, and random data stays whole"

kill_nodes 3
stored_is 1 cold/old/ $((packed * 2 / 3)) || fail "the stored size of two replicas"
grep -q 'did not respond' "$work/warning" || fail "no warning about the missing node"
join 4 1
wait_for 60 "the lost node is removed" shoal 1 remove 3 >/dev/null 2>&1
await_healthy 1 3
wait_for 60 "the new replica has compressed copies" stored_is 1 cold/old/ "$packed"
must_be_same 4 cold/old/text "$work/text"
ok "repair keeps chunks compressed"

expect 0 "coding and compression" shoal 1 bucket create both class=coded compress=zstd
tac "$work/text" >"$work/reversed"
head -c $((3 * MIB / 2)) /dev/urandom | base64 -w 0 >"$work/base64" # saves a quarter
put 1 "$work/reversed" both/text/a
put 1 "$work/base64" both/base64/a
wait_for 120 "shards are smaller than these compressed copies" stored_is 1 both/base64/ $((3 * 2 * (MIB / 2 + 8 + 24)))
[ "$(stored 1 both/text/)" -lt $((WHOLE / 3)) ] || fail "text in a coded bucket is not compressed"
must_be_same 2 both/text/a "$work/reversed"
must_be_same 2 both/base64/a "$work/base64"
ok "in a coded bucket, each chunk takes the smaller form"

# --- backup, restore and rescue -------------------------------------------------------------------------------------

expect 0 "a backup" shoal 1 backup "$work/backup"
found 5 --arcs 2 --replicas 1
expect 0 "a restore" shoal 5 restore "$work/backup"
policy_is 5 both 'coded 0 zstd'
policy_is 5 cold 'replicated 0 zstd'
stored_is 5 cold/old/ $((packed / 3)) || fail "the restored file is not compressed"
expect 0 "a coded bucket with too few replicas" shoal 5 bucket create few class=coded
grep -q 'nothing will be coded until there are 3 replicas, and the swarm keeps 1' "$work/stderr" ||
    fail "no note that nothing is coded"

stop_node 1
stop_node 2
stop_node 4
expect 0 "a rescue" shoal 6 rescue --from "$work/1" --from "$work/2" --yes
start 6
policy_is 6 both 'coded 0 zstd'
stored_is 6 cold/old/ $((packed / 3)) || fail "the rescued file is not compressed"
must_be_same 6 cold/old/text "$work/text"
ok "a restore and a rescue keep the policies and the compression"
