#!/bin/sh
# A client of every release is served on the local socket as its own node served it: see tests/compat/README.md.
# RECORD=SET makes the recording of that set instead, with $SHOAL as client and node.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

if [ -n "${RECORD:-}" ]; then
    unpack "$compat/$RECORD/stopped.tar.xz"
    start_unpacked
    /usr/bin/python3 "$compat/socket_exchange.py" record "$SHOAL" "$work/1" "$compat/$RECORD/socket.json"
    exit
fi

for recording in "$compat"/*/socket.json; do
    unpack "${recording%/*}/stopped.tar.xz"
    start_unpacked
    /usr/bin/python3 "$compat/socket_exchange.py" replay "$work/1" "$recording" ||
        fail "${recording#"$compat"/}: the node responds differently"
    stop_unpacked
    ok "${recording#"$compat"/}"
done
