#!/bin/sh
# Made nodes.tar.xz. Node 2 is out, and its copies were rebuilt on a second disk of node 1's host. The configurations of the
# arcs therefore mark it as a kept learner.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/isolated.sh"
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../../e2e/absence_lib.sh"
. "$(dirname "$0")/../lib.sh"

new_swarm 3 a b c a
seq 10000 | put 1 - docs/numbers || fail "cannot store"
go_out 2
nodes='1 3 4'
stop_unpacked
pack "$compat/protocol-15/nodes.tar.xz" 1 2 3 4
