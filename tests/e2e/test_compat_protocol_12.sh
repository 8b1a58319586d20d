#!/bin/sh
# The earlier incarnations of a node keep their layout, and a peer that has missed them accepts the node.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

unpack "$compat/protocol-12/nodes.tar.xz"
local_rows | diff -u "$compat/protocol-12/nodes.local" - || fail "the local rows differ"
start_unpacked
await_healthy 2 2
[ "$(shoal 2 cat docs/numbers)" = "$(seq 10000)" ] || fail "the content differs"
ok "the rows and the content are kept"
