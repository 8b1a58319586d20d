#!/bin/sh
# Made rollback.tar.xz, with SHOAL set to release 0.5.0: a node that was stopped on a full disk, in a rollback that has
# shed blocks. It needs root.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

mkdir "$work/1" "$work/newer"
mount -t tmpfs -o size=64m tmpfs "$work/1" || fail "cannot mount a small disk"
at_end() {
    umount "$work/1"
}

# The key of the shedding cursor ends with the bucket and the letter t.
has_shed() {
    mdb_dump -a -p "$work/1/meta" | grep -c '\\04treet$' >/dev/null
}

found 1 --arcs 2 --replicas 1
must shoal 1 bucket create tree layout=fs
seq 20000 | must shoal 1 put - tree/replaced
must put_text 1 tree/removed first
must shoal 1 snapshot create tree first
seq 30000 | must shoal 1 put - tree/replaced
must shoal 1 rm tree/removed
seq 600 | split -l 1 -a 4 - "$work/newer/"
must shoal 1 put -r "$work/newer" tree/newer/

cat /dev/zero >"$work/1/other" 2>/dev/null
"$SHOAL" snapshot -d "$work/1" --force rollback tree first &
pids="$pids $!"
wait_for 60 "the node stops writing" grep -q 'accepts no writes' "$work/1.log"
truncate -s -1M "$work/1/other" # enough for removals, but not for the rollback
wait_for 60 "the rollback sheds blocks" has_shed
stop_node 1
has_shed || fail "the rollback has ended"
rm "$work/1/other"
pack "$compat/0.5.0/rollback.tar.xz" 1
