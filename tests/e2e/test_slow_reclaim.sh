#!/bin/sh
# Node 3 is away while files are stored. Nodes 1 and 2 crash and are given up, and then their disks work again.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"
count=${RECLAIM_FILES:-20}

swarm 3 --arcs 4
create_buckets 1
for bucket in $buckets; do
    must put_text 1 "$bucket/purged" secret
    must put_text 1 "$bucket/edited" first
done
must put_text 1 plain/again text
must shoal 1 rm plain/again
must shoal 1 kv put config deleted value
must shoal 1 kv put config edited first
store_folder 1 early "$count"
await_healthy 1 3
stop_node 3

store_folder 1 late "$count"
for bucket in $buckets; do
    must put_text 1 "$bucket/edited" second
done
must shoal 1 bucket create versioned versioning=enabled
for i in 1 2 3; do
    must put_text 1 versioned/page "version $i"
done
must shoal 1 compose plain/composed plain/late/2 plain/late/3 plain/late/4
must put_text 1 tree/draft draft
must shoal 1 snapshot create tree monday
must shoal 1 rm --now tree/draft
must shoal 1 kv put config edited second
must put_text 1 plain/again text
must shoal 1 kv put config added value
must put_text 1 plain/last 'only in the journal'
kill_nodes 1 2
start 3
give_up 3 1 2
for bucket in $buckets; do
    must shoal 3 rm --now "$bucket/purged"
done
must shoal 3 kv rm config deleted
fingerprint "$work/1" >"$work/before"

expect 7 "bare chunks have lost their names" shoal 3 reclaim "$work/1/chunks"
reports 'chunks that belong to no known file'
expect 7 "the report" read_only "$work/1" "$SHOAL" reclaim -d "$work/3" "$work/1"
for bucket in $buckets; do
    reports "^restore $bucket/late/1\$" "^removed file $bucket/purged\$" "^  file $bucket/edited: "
    lacks 3 "$bucket/late/1"
done
reports 'repeat the command with --yes' '^undecided key config deleted$' '^unmergeable file tree/.snapshot-monday/draft$'

expect 7 "some data cannot be merged" read_only "$work/1" "$SHOAL" reclaim -d "$work/3" --yes "$work/1"
reports 'sealed/edited: .*only in the source; write a backup with --save-to, and then restore' 'with --save-to'
check_folder 3 early
check_folder 3 late
has_text 3 "$(shoal 3 ls plain/ | grep again)" text
has_text 3 plain/last 'only in the journal'
cat "$work"/in/plain/late/[234] >"$work/composed"
must_be_same 3 plain/composed "$work/composed"
[ "$(shoal 3 ls --versions --json versioned/ | jq length)" = 3 ] || fail "old versions are missing"
[ "$(shoal 3 kv ls --json config | jq -r '.[].value' | xargs)" = 'value first' ] || fail "config has: $(shoal 3 kv ls config)"
[ "$(shoal 3 kv get "$(shoal 3 space ls | grep -o 'config.conflict-[0-9a-f]*')" edited)" = second ] || fail "a value is lost"
for bucket in plain coded tree; do
    conflict=$(shoal 3 ls "$bucket/" | grep edited.conflict)
    has_text 3 "$conflict" second
    must shoal 3 rm --now "$conflict"
done
for bucket in $buckets; do
    lacks 3 "$bucket/purged"
    has_text 3 "$bucket/edited" first
    must shoal 3 rm --now "$bucket/late/2"
done
ok "the lost files are back, and the purged ones are not"

expect 7 "the second disk" shoal 3 reclaim --yes "$work/2"
reports '^added files 0, old versions 0, keys of spaces 0'
ok "it does not revive files that were purged after their return"

found 4 --arcs 4 --replicas 1
expect 7 "a new swarm has no second shard" shoal 4 reclaim "$work/1"
reports '^unreadable file coded/early/1$'
expect 7 "the chunks of a second disk have it" shoal 4 reclaim --yes "$work/1" "$work/2/chunks"
check_folder 4 early
stop_node 4

expect 7 "chunks without a name" shoal 3 reclaim "$work/2/chunks"
must shoal 3 lost --accept
expect 0 "the same after the acceptance" shoal 3 reclaim "$work/2/chunks"

refused 2 outside "a backup within the source" shoal 3 reclaim --save-to "$work/1/rest" "$work/1"
expect 0 "the rest goes into a backup" shoal 3 reclaim --save-to "$work/rest" "$work/1" "$work/2"
fingerprint "$work/1" | diff "$work/before" - || fail "the source has changed"
[ -z "$(ls "$TMPDIR")" ] || fail "temporary files remain"
rm -r "$work/1" "$work/2"
must shoal 3 restore --verify "$work/rest"
must shoal 3 restore --overwrite "$work/rest" sealed/edited plain/purged tree/.snapshot-monday/draft
has_text 3 sealed/edited second
has_text 3 plain/purged secret
has_text 3 tree/.snapshot-monday/draft draft
ok "nothing is lost with the disks"
