#!/bin/sh
# The record of loss beside release 0.6.0, whose program OLD_SHOAL may name, and on a full disk.
# shellcheck source=tests/e2e/loss_lib.sh
. "$(dirname "$0")/loss_lib.sh"

new=$SHOAL
old=${OLD_SHOAL:-$TOOLS/shoal-348af18c}
[ -x "$old" ] || sh "$e2e/build_release.sh" 348af18c "$old" || exit

deletes_quietly() { # WHAT NAME
    must shoal 1 rm --now "plain/$2"
    expect 0 "$1" nightly plain
    [ ! -e "nightly/plain/$2" ] || fail "$1: the file stays"
    [ ! -s stderr ] || fail "$1: $(cat stderr)"
}

SHOAL=$old
found 1 --arcs 4 --replicas 1 --capacity 48MiB
SHOAL=$new
create_buckets
store early 6
must nightly plain
deletes_quietly 'a sync from an old node' early-1
expect 0 'its backup' shoal 1 backup backup
expect 0 'it has no record' shoal 1 lost --record
stop 1
cp -a 1 image

start 1
must shoal 1 upgrade finalize
store late 1
must nightly plain
must shoal 1 backup backup
expect 0 'the old client reads the new snapshot' "$old" backup --verify backup
XDG_STATE_HOME=/dev/null deletes_quietly 'a sync without a state directory' early-2
stop 1
rm -r 1
mv image 1
SHOAL=$old
start 1
SHOAL=$new
expect 1 'a rollback to before the upgrade' nightly plain
[ -e nightly/plain/late-1 ] || fail 'the last copy is deleted'
must rm "$(sed -n 's/.* by deleting //p' stderr | tail -n 1)"
expect 0 'its remedy' nightly plain

stop 1
start 1
must shoal 1 upgrade finalize
for size in 1000000 30000; do
    for i in $(seq 2000); do
        random_file filler "$size"
        put 1 filler "filler/$size-$i" >/dev/null 2>&1 || break
    done
done
expect 0 'a first sync from a full disk' shoal 1 sync --delete --back first plain/
refused 7 'rolled back' 'a backup of a full disk' shoal 1 backup backup
records 'event   rollback, .*'
must shoal 1 rm -r --now filler/
wait_for 120 'space while the loss is pending' put 1 in/plain/late-large plain/new
wait_for 60 'the verdict of the old client' "$old" status -d 1 >/dev/null
expect 0 'its list of lost files' "$old" lost -d 1
