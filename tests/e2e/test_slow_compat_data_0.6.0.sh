#!/bin/sh
# What release 0.6.0 adds to stored data keeps its meaning: rescues, settings, etcd's keys, backups and the state of mirrors.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"
. "$(dirname "$0")/../compat/clients_lib.sh"
fixtures=$compat/${FIXTURE_SET:-0.6.0}

is() { # WHAT EXPECTED ACTUAL
    [ "$2" = "$3" ] || fail "$1: '$3' instead of '$2'"
}

# The state files belong to `stopped`, of which the other fixtures with its swarm id are later states.
start_fixture() { # NAME
    unpack "$fixtures/$1.tar.xz"
    rm -rf "$XDG_STATE_HOME"
    tar -xJf "$fixtures/clients.tar.xz" -C "$work" --no-same-owner || fail "cannot unpack the clients' files"
    start_unpacked
}

mirror_halts() { # FOLDER
    text new 10 | put 1 - "sources/$1/new" || fail "cannot store"
    start_mirror "$1"
    wait_for 60 "the halt of $1" grep -q -e --source-id "$work/mirror.log"
    stop_node mirror
    ! are_mirrored "$1/new" || fail "a halted mirror copies"
}

# A deletion takes two passes, and a pass that holds one back counts as failed.
has_held_twice() {
    curl -s --noproxy '*' "127.0.0.1:$port/_shoal/metrics" |
        awk '$1 == "shoal_sync_failures_total" { n = $2 } END { exit n < 2 }'
}

journal_losses_are() { # COUNT
    [ "$(status_json 1 '.damage.journal | .found - .mended')" = "$1" ]
}

check_etcd_keys() { # N KIND...
    local kind
    start_etcd "$1"
    shift
    for kind; do
        echo "$(etcd_key "$kind") $(etcd_value "$kind")"
    done >"$work/expected"
    etcd kv/range "$(jq -nc '{key: "kind/" | @base64, range_end: "kind0" | @base64}')" |
        jq -r '.kvs[] | "\(.key) \(.value)"' | cmp - "$work/expected" || fail "etcd's keys differ"
    for kind; do
        is "the key $kind" 1 "$(etcd kv/range "{\"key\": \"$(etcd_key "$kind")\"}" | jq -r .count)"
    done
}

check_etcd_lease() {
    is "the lease" "9000000000 leased" \
        "$(etcd lease/timetolive '{"ID": 7, "keys": true}' | jq -r '.grantedTTL + " " + (.keys[] | @base64d)')"
}

# Only the coded file is lost, and new revisions are in a later era than those of `killed`.
check_rescue() {
    run shoal 1 lost
    [ "$status" -eq 7 ] || grep -q 'is incomplete' "$work/stderr" || fail "lost hides the loss right after the start"
    wait_for 120 "the list of lost files" lists_lost_file
    is "the lost files" '["coded/file","current",140000,true]' \
        "$(jq -c '.[] | [.name, .state, .lost_bytes, has("version") and has("plain_name")]' "$work/stdout")"
    is "the file system" moved "$(shoal 1 cat tree/moved | head -n 1)"
    [ "$(era_of 1)" -gt "$merge_era" ] || fail "the era of the rescue is lost"
}

start_fixture killed
is "the bandwidth" '[900000000,800000000,"background"]' "$(shoal 1 bandwidth --json | jq -c '[.upload, .background, .priority]')"
is "the coded file" "$(text coded 140000 | cksum)" "$(shoal 2 cat coded/file | cksum)"
is "the file system" moved "$(shoal 2 cat tree/moved | head -n 1)"
check_etcd_keys 2 long-a
check_etcd_lease
stop_node etcd
merge_era=$(era_of 1)
[ "$merge_era" -gt 1 ] || fail "the era of the merge is lost"
wait_for 60 "the review after the merge" has_reason 1 review # It needs a leader in every arc.
ok "the settings, the kinds of buckets, and a large transaction"

shoal 1 ls -r merged/ >"$work/merged"
is "the names after the merge" 2 "$(wc -l <"$work/merged")"
expect 0 "the merge is repeated" shoal 1 restore --merge "$work/backup"
shoal 1 ls -r merged/ | diff -u "$work/merged" - || fail "the merge does not recognize its conflict"

text new 10 | put 1 - sources/followed/new || fail "cannot store"
start_mirror followed
wait_for 60 "the mirror's copy" are_mirrored followed/new
stop_node mirror
mirror_halts halted
port=$(reserve_port)
start_mirror held --rescan 1s --metrics-listen "127.0.0.1:$port"
wait_for 60 "the hold" has_held_twice
are_mirrored held/5 || fail "the mirror has forgotten its hold"
stop_node mirror
ok "one mirror continues, one stays halted, and one holds back a deletion"
stop_unpacked

start_fixture abandoned
check_rescue
! has_reason 1 rescue || fail "the finished rescue begins again"
! has_reason 1 review || fail "the review of the keys is forgotten"
if [ "$fixtures" = "$compat/0.6.0" ]; then
    mirror_halts followed
else
    expect 7 "the loss is still pending" shoal 1 lost --record
fi
ok "a rescue in place is finished and reviewed, and a stored cursor or the record of loss reveals it"
mkdir "$work/old"
tar -xJf "$fixtures/stopped.tar.xz" -C "$work/old" --no-same-owner 2 || fail "cannot unpack a lost node"
expect 0 "the disk of a lost node has the second shard" shoal 1 reclaim "$work/old/2"
is "the coded file" "$(text coded 140000 | cksum)" "$(shoal 1 cat coded/file | cksum)"
stop_unpacked

start_fixture rescuing
check_rescue
wait_for 60 "the report of the unreadable file" has_reason 1 unreadable
shoal 1 metrics | grep -qx 'shoal_lost_unlisted_files 0' || fail "the digest of the missing chunk is not read"
wait_for 60 "the review of the keys" has_reason 1 review
mirror_halts followed
ok "a combined directory reports its unreadable file, and a mirror notices the new swarm"
stop_unpacked

start_fixture truncated
journal_losses_are 1 || fail "the lost journal record is forgotten"
stop_unpacked
start_fixture repaired
wait_for 60 "the acceptance of that loss" journal_losses_are 0
stop_unpacked
ok "the loss of a journal record stands until a repair"

start_fixture etcd
# shellcheck disable=SC2086 # a list
check_etcd_keys 1 $ETCD_KINDS
check_etcd_lease
stop_node etcd
expect 0 "the backup of one space is continued" shoal 1 backup --space etcd "$work/backup-space"
stop_unpacked

restore_swarm 4
[ "$(era_of 4)" -gt "$(cat "$work/restored-era")" ] || fail "a second restore repeats the era of the first"
expect 0 "the backup of one space is restored" shoal 4 restore --space etcd --snapshot 1 --overwrite "$work/backup-space"
# shellcheck disable=SC2086 # a list
check_etcd_keys 4 $ETCD_KINDS
ok "etcd's long keys and large values are read from the store and from a backup"
