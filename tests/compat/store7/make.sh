#!/bin/sh
# Made node.tar.xz: a node whose state has store format 7, with heads in current and old versions.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

found 1 --arcs 2 --replicas 1
wait_for 30 "the format is raised" grep -q 'shoal store 7' "$work/1/meta/data.mdb"
must shoal 1 bucket create small keep=forever
mkdir "$work/files"
seq -f %029999g 50 | split -l 1 -d - "$work/files/"
must shoal 1 put -r "$work/files" small/
must put_text 1 small/00 "$(seq 1000)" --meta colour=red
stop_node 1
pack "$compat/store7/node.tar.xz" 1
