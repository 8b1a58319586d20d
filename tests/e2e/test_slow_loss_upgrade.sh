#!/bin/sh
# A node is rolled back to a directory that is older than the record of loss. The clients record that, also on a full disk.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/loss_lib.sh"
. "$e2e/../compat/lib.sh"

start_fixture() {
    unpack "$compat/store7/node.tar.xz"
    unpacked_options='--capacity 48MiB'
    start_unpacked
}

mkdir nightly
start_fixture
echo late | must put 1 - small/late
must nightly small
must shoal 1 backup backup
must shoal 1 rm --now small/01
TMPDIR=$work XDG_STATE_HOME=/dev/null refused 0 "are kept for .* in $work/shoal-trash" 'a sync without a state directory' nightly small
[ ! -e nightly/small/01 ] || fail 'the removed file stays'
stop 1

start_fixture
for size in 1000000 30000; do
    for i in $(seq 2000); do
        random_file filler "$size"
        put 1 filler "filler/$size-$i" >/dev/null 2>&1 || break
    done
done
expect 0 'a first sync from a full disk' shoal 1 sync --delete --back first small/
refused 7 'rolled back' 'a backup of a full disk' shoal 1 backup backup
records 'event   rollback, .*'
expect 1 'a sync after the rollback' nightly small
[ -e nightly/small/late ] || fail 'the last copy is deleted'
must shoal 1 rm -r --now filler/
random_file large 2300000
wait_for 120 'space while the loss is pending' put 1 large small/new
