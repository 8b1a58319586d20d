#!/bin/sh
# Each command that takes a name runs without a terminal, with each kind of login, bucket and missing right.
# None may end by a signal, and none that fails may have changed anything.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
found 1 --arcs 4
cd "$work" || exit 1
SHOAL=$SHOAL SHOAL_DATA=$work/1 python3 -B "$e2e/every_command.py" || fail "every_command.py"
ok "no command crashes, and none that fails changes anything"
