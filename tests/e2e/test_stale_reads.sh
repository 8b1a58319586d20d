#!/bin/sh
# One of two nodes restores trees from every kind of bucket with --stale, alone and after a restart.
# ARCS=1024 FILES=2000 runs it at full size.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

cd "$work" || exit 1
export XDG_CONFIG_HOME="$work/config" SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
unset SHOAL_BUCKET_KEYS
buckets="plain packed coded versioned private sse posix"

mkdir -p tree/deep/empty
random_file tree/large 2500000
random_file tree/deep/medium 100000
for i in $(seq "${FILES:-10}"); do
    echo "file $i" >"tree/deep/$i"
done
cat tree/large tree/deep/medium >joined

swarm 2 --arcs "${ARCS:-4}"
{
    "$SHOAL" sse-key add sse.keys first &&
        shoal 1 bucket create packed compress=zstd &&
        shoal 1 bucket create coded class=coded &&
        shoal 1 bucket create versioned versioning=enabled &&
        shoal 1 bucket create private --encrypt &&
        shoal 1 bucket create sse sse=default &&
        shoal 1 bucket create posix layout=fs
} >/dev/null || fail "the buckets are not created"
for bucket in $buckets; do
    expect 0 "a tree in bucket $bucket" shoal 1 put -r tree "$bucket/tree/"
done
expect 0 "a composed file" shoal 1 compose plain/joined plain/tree/large plain/tree/deep/medium
shoal 1 ls -r plain/ >listing

wait_for 30 "the warning about two nodes" grep -q 'warning tolerance: .*cannot lose any of nodes 1 and 2; .*add a third' 2.log
[ "$(status_json 2 '.tolerance | [.spare_nodes, .needed]' -c)" = '[0,[1,2]]' ] || fail "the status needs not both nodes"

# Every arc commits this change after the files, so both logs then show them as committed.
for bucket in $buckets; do
    shoal 2 bucket set "$bucket" keep=2h >/dev/null || fail "bucket $bucket is not changed"
done
stop_node 1

restores() { # WHEN
    for bucket in $buckets; do
        rm -rf restored
        expect 0 "get -r --stale of bucket $bucket, $1" shoal 2 get -r --stale "$bucket/tree/" restored
        grep -q '^shoal: stale read: ' stderr || fail "the age is not reported"
        diff -r tree restored || fail "the tree differs"
    done
    shoal 2 cat --stale plain/joined | cmp - joined || fail "cat --stale, $1"
    shoal 2 get --stale --resume plain/tree/large resumed || fail "get --resume --stale fails, $1"
    cmp resumed tree/large || fail "get --resume --stale, $1"
    shoal 2 ls -r --stale plain/ | cmp - listing || fail "ls --stale, $1"
    shoal 2 ls --stale / | grep -qx posix/ || fail "ls --stale of the buckets, $1"
}
restores alone
shoal 2 status | grep -q 'node 1 is unreachable: start it first' || fail "the tolerance has the wrong remedy"
stop_node 2
start 2
restores "after a restart"

expect 3 "a missing file" shoal 2 cat --stale plain/missing
grep -q '^shoal: stale read: ' stderr || fail "a missing file is reported as certain"
refused 2 'stale' "sync, which can delete" shoal 2 sync --stale --delete plain/tree/ restored
refused 2 'cannot be used with --stale' "an earlier time" shoal 2 ls --stale --at '1h ago' plain/
refused 5 'no quorum.*Node 1 is unreachable.*--stale' "an ordinary get" shoal 2 cat plain/joined

[ -z "${SANITIZE:-}" ] || exit 0 # Python cannot load that library.
PYTHONPATH="$e2e/../../cli/python" SHOAL_LIBRARY="$TOOLS/libshoal.so.0" python3 -B - <<'END' || fail "Python"
import unittest

import shoal

with shoal.connect("2", stale=True) as client:
    assert client.stale_age == 0
    assert client.get("private/tree/deep/1") == b"file 1\n"
    assert client.stale_age > 0
    assert "too few" in client.status().tolerance
    with unittest.TestCase().assertRaisesRegex(shoal.DeniedError, "read-only"):
        client.remove("plain/joined")
END
ok "a stale client in Python reads, and cannot remove"
