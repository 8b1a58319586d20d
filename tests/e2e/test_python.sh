#!/bin/sh
# test_python.sh [TEST...]: the tests of the Python package (tests/python), against one node.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

[ -z "${SANITIZE:-}" ] || skip "Python cannot load a library that was built with a sanitizer"
top=$e2e/../..
export PYTHONPATH="$top/cli/python:$top/tests/python" PYTHONDONTWRITEBYTECODE=1 SHOAL_LIBRARY="$TOOLS/libshoal.so.0"
export SHOAL WORK="$work" SHOAL_DATA="$work/1" XDG_CONFIG_HOME="$work/config"

swarm 1 --arcs 4
[ $# -gt 0 ] || set -- discover -s "$top/tests/python"
python3 -X dev -m unittest "$@" || fail "the tests of the Python package"
ok "the tests of the Python package"
