#!/bin/sh
# Made nodes.tar.xz and nodes.local: a server that has restarted twice while its part-time node was away.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

found 1 --arcs 4
join 2 1 --role part-time
await_healthy 1 2
must put_text 1 docs/numbers "$(seq 10000)"
stop_node 2
for _ in 1 2; do
    stop_node 1
    start 1
done
stop_node 1
nodes='1 2'
pack "$compat/protocol-12/nodes.tar.xz" 1 2
local_rows >"$compat/protocol-12/nodes.local"
