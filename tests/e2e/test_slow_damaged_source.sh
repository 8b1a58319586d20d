#!/bin/sh
# 'shoal rescue --from' has no space to copy the chunks of a source that has kept the original of a corrupt file.
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

at_end() {
    umount "$work/tmp" 2>/dev/null
}

random_file "$work/large" 20M
found 1 --arcs 4
put 1 "$work/large" large >/dev/null || fail "cannot store"
stop_node 1
cp "$work/1/chunks/data.mdb" "$work/1/chunks/damaged-1.mdb"
truncate -s 200M "$work/1/chunks/damaged-1.mdb"

export TMPDIR="$work/tmp"
mkdir "$work/tmp"
mount -t tmpfs -o size=160m,mode=700 tmpfs "$work/tmp" || skip 'no file system can be mounted'
run shoal 2 rescue --from "$work/1"
grep -q '^readable files: *1$' "$work/stdout" || fail "the dry run does not read the source: $(cat "$work/stderr")"
grep -q 'chunks/damaged-1.mdb is not read' "$work/stdout" || fail "the dry run does not name the original"

# Now the copy fits, but leaves no space for the result.
truncate -s 130M "$work/1/chunks/damaged-1.mdb"
expect 0 "a rescue onto a small disk" shoal tmp/2 rescue --from "$work/1" --yes
mv "$work/tmp/2" "$work/2"
start 2
must_be_same 2 large "$work/large"

expect 0 "a rescue with more space" shoal 3 rescue --from "$work/1" --yes
! grep 'is not read' "$work/stdout" || fail "the original is left out although it fits"
