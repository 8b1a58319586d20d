#!/bin/sh
# Made nodes.tar.xz with the program $SHOAL: three nodes of store format 8, whose index has summaries of whole chunks,
# compressed chunks and shards.
# shellcheck shell=dash disable=SC2154,SC2034 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(cd "$(dirname "$0")/../../e2e" && pwd)
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/lib.sh"

ulimit -f 32768 # 16 MiB, so that a file of chunks is full at 8 MiB
swarm 3 --arcs 2
shoal 1 bucket create packed compress=zstd && shoal 1 bucket create coded class=coded || exit 1
for name in $NAMES; do
    content_of "$name" | put 1 - "$name" || fail "$name cannot be stored"
done
sleep 10 # for the indexing
nodes='1 2 3'
stop_unpacked
pack "$compat/store8/nodes.tar.xz" 1 2 3
