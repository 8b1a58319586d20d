#!/bin/sh
# Made nodes.tar.xz: a steady node, a part-time node and a witness, with protocol 11.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

found 1 --arcs 2
join 2 1 --role part-time
join 3 1 --role witness
await_healthy 1 3
must put_text 1 docs/numbers "$(seq 10000)"
nodes='1 2 3'
stop_unpacked
pack "$compat/roles-11/nodes.tar.xz" 1 2 3
