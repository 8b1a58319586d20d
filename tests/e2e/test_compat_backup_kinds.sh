#!/bin/sh
# A restore keeps the kinds of buckets, also from a backup that the client of 0.3.0 has made on a node of 0.4.0.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup_lib.sh"
. "$(dirname "$0")/../compat/lib.sh"
. "$(dirname "$0")/../compat/0.4.0/lib.sh"
cd "$work" || exit 1

describe_files() { # N
    local name
    for name in numbers sparse text link symlink; do
        stat_json "$1" "home/docs/$name" '[.type, .mode, .uid, .gid, .changed] | @json'
        shoal "$1" cat "home/docs/$name" | cksum
    done
    rm -rf copy
    must shoal "$1" get -r private/ copy
    must shoal "$1" get -r home/work/ copy/work
    find copy -printf '%p %M %U:%G %l\n' -type f -exec cksum {} \; | sort
}

bucket_has() { # N BUCKET FIELD VALUE
    [ "$(shoal "$1" bucket --json stat "$2" | jq -r ".$3")" = "$4" ] || fail "the $3 of bucket $2 is not $4"
}

check_swarm() { # N SSE
    rm -rf keys
    must shoal "$1" bucket key import private <recovery-key
    bucket_has "$1" home layout fs
    bucket_has "$1" synced layout fs
    bucket_has "$1" watched layout flat
    bucket_has "$1" sealed sse "$2"
    describe_files "$1" | diff -au expected - || fail "the files differ"
}

tar -xf "$compat/backup-1/kinds.tar.xz" || fail "unpacking the fixture"
unpack "$compat/0.4.0/node.tar.xz"
start_unpacked
describe_files 1 >expected

found 2 --arcs 2 --replicas 1
cp keys/private.key keys/empty.key
expect 0 "a whole restore" shoal 2 restore kinds
grep -q 'file system home .* hard links' stderr || fail "it does not name the losses"
bucket_has 2 empty encrypted true
check_swarm 2 default
start_gateway 2 200
[ "$(s3 GET sealed/small)" = "$(content_of small 100)" ] || fail "an object with SSE-S3 differs"
stop_node s3

found 3 --arcs 2 --replicas 1
rm -r keys
expect 0 "a restore of buckets, without their keys" shoal 3 restore kinds private home synced sealed watched
check_swarm 3 default
expect 0 "a plain name in an encrypted bucket" "$SHOAL" restore --to plain kinds private/docs/letter
must_be_same 3 private/docs/letter plain/private/docs/letter
mv keys keys.away
expect 3 "the same without its key" shoal 3 restore kinds private/docs/letter
grep -q 'private is encrypted' stderr || fail "it does not name the cause"
refused 0 'private is encrypted' "a restore to a directory warns of ciphertext" "$SHOAL" restore --to out kinds private
rm -rf keys && mv keys.away keys

must shoal 2 bucket set sealed sse=required
must shoal 2 backup new
found 4 --arcs 2 --replicas 1
expect 0 "a restore of a bucket that has plain text, but now refuses it" shoal 4 restore new
check_swarm 4 required
[ "$(shoal 4 cat sealed/plain)" = "$(content_of plain 100)" ] || fail "the plain file differs"

expect 0 "the old backup can be continued" shoal 1 backup kinds
expect 0 "and stays intact" "$SHOAL" backup --verify kinds
