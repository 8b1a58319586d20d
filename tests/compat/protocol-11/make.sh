#!/bin/sh
# Made node.tar.xz: a node with the rows of protocol 11, and its backup in format 4.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

found 1 --arcs 2 --replicas 1
must "$SHOAL" sse-key add "$work/sse.keys" first
must shoal 1 bucket create required sse=required
SHOAL_S3_SSE_KEYS_FILE=$work/sse.keys must put_text 1 required/file secret
must shoal 1 bucket create tree layout=fs sse=default keep=forever
must put_text 1 tree/file first
stop_node 1
start 1
must put_text 1 tree/file second
must shoal 1 backup "$work/backup-4"
stop_node 1
pack "$compat/protocol-11/node.tar.xz" 1 backup-4 sse.keys
