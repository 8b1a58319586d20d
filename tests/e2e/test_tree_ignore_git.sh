#!/bin/sh
# Generated ignore rules mean what they mean to `git check-ignore`. CASES=10000 gives a thorough run.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
export SHOAL_DATA="$work/1"

cd "$work" || exit
found 1 --arcs 4
python3 "$e2e/ignore_differential.py" "$SHOAL" "${CASES:-400}" "$@" || fail "a line has another meaning than in git"
ok "a line means what it means to git, or is refused"
