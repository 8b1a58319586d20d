#!/bin/sh
# The fixture with roles opens with the same roles and content.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

unpack "$compat/roles-11/nodes.tar.xz"
start_unpacked
[ "$(status_json 1 '[.members[].role] | join(" ")')" = "steady part-time witness" ] || fail "the roles differ"
[ "$(shoal 3 cat docs/numbers)" = "$(seq 10000)" ] || fail "the content differs"
ok "the roles and the content are kept"
