#!/bin/sh
# A rollback that release 0.5.0 has left on a full disk ends, and restores the snapshot.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

names_are() {
    [ "$(shoal 1 ls -r --json tree/ 2>/dev/null | jq -c 'map(.name)')" = "$1" ]
}

unpack "$compat/0.5.0/rollback.tar.xz"
start_unpacked
# A new leader resumes it after a minute.
wait_for 300 "the rollback ends" names_are '["tree/removed","tree/replaced"]'
[ "$(shoal 1 cat tree/removed)" = first ] || fail "the removed file differs"
[ "$(shoal 1 cat tree/replaced)" = "$(seq 20000)" ] || fail "the replaced file differs"
ok "the tree equals its snapshot"
