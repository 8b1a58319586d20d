#!/bin/sh
# Made node.tar.xz. The commands have left three versions of history in a flat bucket, and three in a file system.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/isolated.sh"
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"

found 1 --arcs 2 --replicas 1
expect 0 'a file system' shoal 1 bucket create tree layout=fs
for bucket in flat tree; do
    for count in 10 20000 30; do
        seq "$count" | put 1 - "$bucket/numbers" || fail "cannot store"
        expect 0 'a removal' shoal 1 rm "$bucket/numbers"
    done
done
nodes=1
stop_unpacked
pack "$compat/protocol-16/node.tar.xz" 1
