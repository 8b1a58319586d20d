#!/bin/sh
# Made tree.tar.xz: a node whose file system has ACLs and backlinks, and has been rolled back.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

found 1 --arcs 2 --replicas 1
must shoal 1 bucket create tree layout=fs keep=forever
must put_text 1 tree/in/file first
mkdir "$work/m"
must shoal 1 mount tree/in "$work/m"
must setfacl -m d:u:7:rwx,d:o::- "$work/m"
must umount "$work/m"
must shoal 1 snapshot create tree first
must put_text 1 tree/in/file second
must shoal 1 snapshot create tree second
must shoal 1 snapshot rollback tree first
stop_node 1
pack "$compat/protocol-11/tree.tar.xz" 1
