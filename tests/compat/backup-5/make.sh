#!/bin/sh
# Made backup.tar.xz. Snapshot 1 is whole. Snapshot 2 omits one of two files and one of two keys, whose rows were corrupt.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../../e2e/backup_lib.sh"

corrupt() { # TABLE
    must python3 "$e2e/corrupt_row.py" "$work/1/meta" "$(grep "^$1:.*$(printf gone | od -An -tx1 | tr -d ' ')" "$work/rows")"
}

found 1 --arcs 1 --replicas 1
for name in gone kept; do
    must put_text 1 "docs/$name" "$name"
    must shoal 1 kv put settings "$name" value
done
must shoal 1 backup "$work/backup-5"
stop_node 1
python3 "$e2e/corrupt_row.py" "$work/1/meta" >"$work/rows" || fail "cannot list the rows"
corrupt names
corrupt spaces
start 1
expect 7 "a backup with gaps" shoal 1 backup "$work/backup-5"
tar -C "$work" --owner 0 --group 0 --numeric-owner -cJf "$e2e/../compat/backup-5/backup.tar.xz" backup-5
