#!/bin/sh
# Made spaces.tar.xz: a node with a compacted space that has history settings, and its backup.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

found 1 --arcs 2 --replicas 1
must shoal 1 space set kept size=2GiB history-age=forever history-changes=unlimited history-size=256MiB
must shoal 1 kv put kept k first
must shoal 1 space compact kept
must shoal 1 kv put kept k second
must shoal 1 backup "$work/backup-spaces"
stop_node 1
pack "$compat/protocol-11/spaces.tar.xz" 1 backup-spaces
