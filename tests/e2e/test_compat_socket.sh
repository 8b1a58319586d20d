#!/bin/sh
# A client of the previous release is served on the local socket as its own node served it. An older one is refused,
# and changes nothing. See tests/compat/README.md.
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

listings() {
    shoal 1 bucket ls --json && shoal 1 ls -r --json files/ && shoal 1 space ls --json &&
        shoal 1 client ls --json && shoal 1 invite --list --json
}

unpack "$compat/0.9.0/stopped.tar.xz"
start_unpacked
listings >"$work/before" || fail "cannot list the swarm's contents"
/usr/bin/python3 "$compat/socket_exchange.py" refuse "$work/1" "$compat/0.8.0/socket.json" ||
    fail "a client of 0.8.0 is not refused"
listings | cmp -s - "$work/before" || fail "a client of 0.8.0 has changed the swarm"
ok "a client of 0.8.0 is refused"

/usr/bin/python3 "$compat/socket_exchange.py" replay "$work/1" "$compat/0.9.0/socket.json" ||
    fail "the node responds differently to a client of 0.9.0"
ok "a client of 0.9.0 is served"
stop_unpacked

unpack "$compat/0.10.0/stopped.tar.xz"
start_unpacked
/usr/bin/python3 "$compat/socket_exchange.py" replay "$work/1" "$compat/0.10.0/socket.json" ||
    fail "the node responds differently to a client of 0.10.0"
ok "a client of 0.10.0 is served"
