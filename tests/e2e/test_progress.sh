#!/bin/sh
# On a terminal, commands on many files show how much is done, and a put's closing line is complete. See progress.py.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
[ -z "${SANITIZE:-}" ] || skip 'the sanitizer must be the first preloaded library'
cd "$work" || exit 1
swarm 3 --arcs 4
for n in 4 5 6; do
    found "$n" --arcs 1 --replicas 1
done
mkdir old
tar -xzf "$e2e/../compat/8c580d7/killed.tar.gz" -C old --no-same-owner || fail "cannot unpack the old swarm"
SHOAL=$SHOAL SHOAL_DATA=$work/1 SLOW_TERMINAL=$TOOLS/libslow_terminal.so python3 "$e2e/progress.py" || fail "the progress"
ok "the progress and the closing line"
