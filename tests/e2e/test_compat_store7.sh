#!/bin/sh
# The fixture of store format 7 opens, and its listings read no content.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup_lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

read_bytes() {
    awk '$1 == "rchar:" { print $2 }' "/proc/$(cat "$work/1.pid")/io"
}

# A scrub may be reading at the same time.
listing_reads_little() { # LINES [OPTION...]
    local lines=$1 before
    shift
    before=$(read_bytes)
    [ "$(shoal 1 ls "$@" small/ | wc -l)" -eq "$lines" ] || fail "the listing differs"
    [ $(($(read_bytes) - before)) -lt 25000 ] # less than one file
}

unpack "$compat/store7/node.tar.xz"
grep -q 'shoal store 7' "$work/1/meta/data.mdb" || fail "the fixture has another format"
start_unpacked
[ "$(shoal 1 cat small/49)" = "$(seq -f %029999g 50 50)" ] || fail "the content differs"
[ "$(stat_json 1 small/00 .meta.colour)" = red ] || fail "the metadata differs"
must put_text 1 small/new "$(seq 6000)"
wait_for 30 "a listing reads no content" listing_reads_little 51
wait_for 30 "nor does one of old versions" listing_reads_little 52 -r --versions
expect 0 "an old version is restored" shoal 1 undo small/00
[ "$(shoal 1 cat small/00)" = "$(seq -f %029999g 1)" ] || fail "its content differs"
