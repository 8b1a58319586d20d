#!/bin/sh
# The file commands as people type them, in a terminal: warnings, closing lines, and the remedies in both.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
found 1 --arcs 4
SHOAL=$SHOAL SHOAL_DATA=$work/1 TMPDIR=$work python3 -B "$e2e/habits.py" "$@" || fail "habits.py"
ok "habits work, or lead to the right command"
