#!/bin/sh
# Made nodes.tar.xz and nodes.local, as root. Node 1 has a pending rollback, and node 2 has reported less space than its
# capacity. The bookmark of `backup` equals the swarm's counter, and that of `later` is one ahead.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/isolated.sh"
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
. "$(dirname "$0")/../../e2e/unequal_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

back_up_and_roll_back() { # BACKUP
    stop_node 1
    cp -a --sparse=always "$work/1" "$work/image"
    start 1
    must shoal 1 backup "$1"
    stop_node 1
    rm -r "$work/1"
    mv "$work/image" "$work/1"
    start 1
}

found 1 --arcs 4 --capacity 256MiB
must put_text 1 docs/numbers "$(seq 10000)"
back_up_and_roll_back "$work/backup"
refused 7 'rolled back' "the backup records the rollback" shoal 1 backup "$work/backup"
cp -a "$work/backup" "$work/later"
back_up_and_roll_back "$work/later"

disk 2 256 128
join 2 1 --capacity 256MiB
await_healthy 1 2
nodes='1 2'
stop_unpacked
pack "$compat/protocol-13/nodes.tar.xz" --dereference 1 2 backup later
local_rows >"$compat/protocol-13/nodes.local"
