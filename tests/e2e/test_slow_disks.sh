#!/bin/sh
# A node whose chunks have a file system of their own.
# shellcheck shell=dash
# shellcheck source=tests/e2e/isolated.sh
. "$(dirname "$0")/isolated.sh"
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

mounts=
mount_new() { # DIRECTORY SIZE
    mkdir -p "$1"
    mount -t tmpfs -o "size=$2,mode=700" tmpfs "$1" || skip 'no file system can be mounted'
    mounts="$1 $mounts"
}
at_end() {
    local dir
    for dir in $mounts; do
        umount "$dir" 2>/dev/null
    done
}

shows() { # N FILTER: the filter is true of node N's status
    [ "$(status_json "$1" "$2")" = true ]
}

# --- mounted or linked before the node exists -------------------------------------------------------------------------

mount_new "$work/1" 200m
mount_new "$work/1/chunks" 1g
mkdir "$work/1/chunks/lost+found"
found 1 --arcs 4
shows 1 '.members[0].capacity == 1073741824' || fail "the capacity is not that of the chunks' disk"
[ -d "$work/1/chunks/lost+found" ] || fail "lost+found is gone"

mkdir -p "$work/2/chunks" "$work/disk"
touch "$work/2/chunks/notes"
refused 1 "holds other files \('chunks'\)" "a chunks/ with other files" shoal 2 init
rm -r "$work/2/chunks"
ln -s "$work/disk" "$work/2/chunks"
shoal 2 init --arcs 1 >/dev/null || fail "init refuses a linked chunks/"
mv "$work/2/identity" "$work/2/identity.founding"
join 2 1
[ -s "$work/disk/data.mdb" ] || fail "the link does not survive an interrupted founding"
join 3 1
await_healthy 1 3
random_file "$work/file" 2500000
put 1 "$work/file" file >/dev/null || fail "a put fails"
ok "nodes are created with a mounted and with a linked chunks/"

# --- not mounted, and replaced ----------------------------------------------------------------------------------------

stop_node 1
umount "$work/1/chunks"
refused 78 'chunks/ is empty .*mount its disk.*--rebuild' "a bare mount point" \
    shoal 1 node --service --listen 127.0.0.1:0
refused 1 'chunks/ is empty' "nor does a rescue use it" shoal 1 rescue --repair
[ -z "$(ls -A "$work/1/chunks")" ] || fail "the mount point was written to"

mount_new "$work/1/chunks" 1g
start 1 --rebuild
wait_for 60 "the new disk is filled" grep -q 'chunks/ is restored' "$work/1.log"
[ "$(du -sk "$work/1/chunks" | cut -f 1)" -gt 2400 ] || fail "the new disk lacks the file"
stop_node 1
start 1
await_healthy 1 3
wait_for 20 "the status is ok" says 1 0 '^ok'
ok "--rebuild fills a replaced disk"

stop_node 2
rm -r "$work/disk"
refused 1 'is a link to .*create that directory.*--rebuild' "a link to an unmounted disk" \
    shoal 2 node --listen 127.0.0.1:0
mkdir "$work/disk"
start 2 --rebuild
wait_for 60 "the linked disk is filled" grep -q 'chunks/ is restored' "$work/2.log"
await_healthy 1 3
ok "and a replaced disk behind a link"

# --- the file system of the logs and names ----------------------------------------------------------------------------

has_note='any(.verdict.reasons[]; .name == "metadata")'
fill_to() { # MIB: that stay free
    rm -f "$work/1/other"
    fallocate -l "$(($(df -k --output=avail "$work/1" | tail -n 1) - $1 * 1024))KiB" "$work/1/other" || fail "cannot fill"
}

shows 3 "[.members[].metadata_size] == [209715200, null, null] and ($has_note | not)" || fail "the sizes are wrong"
shoal 3 status | grep -q ' of 200.0 MiB for logs and names, on node 1$' || fail "the text has only one file system"
fill_to 74
wait_for 20 "a warning" shows 3 "$has_note and .members[0].disk == \"works\""
wait_for 20 "a warning in the log" grep -q 'MiB are left for log/ and meta/' "$work/1.log"
fill_to 20
wait_for 20 "a full node has no usable space" shows 3 '.members[0].disk == "full" and .usable == 0'
rm "$work/1/other"
wait_for 20 "freed space ends the warning" shows 3 "($has_note | not) and .verdict.state == \"ok\" and .usable > 0"
ok "status reports the second file system, and warns before it is full"

# --- a huge volume ----------------------------------------------------------------------------------------------------

# Many free pages make a node begin a second file of chunks.
has_second_file() {
    random_file "$work/large" 24000000
    put huge "$work/large" large >/dev/null && shoal huge rm --now large && [ -d "$work/huge/chunks/index" ]
}

if [ -z "${SANITIZE:-}" ]; then # a sanitizer takes most of the address space
    mount_new "$work/huge" 200t
    found huge --arcs 1 --replicas 1
    wait_for 20 "all of 200 TiB is usable" shows huge '.usable > 199 * pow(2; 40)'
    wait_for 60 "the chunks get a second file" has_second_file
    stop_node huge
    start huge
    put huge "$work/file" file >/dev/null || fail "a put fails after the restart"
    must_be_same huge file "$work/file"
    ! grep 'address space' "$work/huge.log" || fail "the address space limits the node"
    ok "a node uses all of a huge volume, in several files"
fi
