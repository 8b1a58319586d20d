#!/bin/sh
# Every kind of bucket with every client; see tests/matrix/README.md. The hash of the present commit selects a sample of the
# cells. MATRIX=all runs all of them, and MATRIX=PATTERN those with matching names.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"

[ -z "${SANITIZE:-}" ] || skip "Python cannot load a library that was built with a sanitizer"
need_s3_clients
need_previous
top=$(realpath "$e2e/../..")

at_end() {
    for directory in "$work"/mounts/*; do
        fusermount3 -uzq "$directory" 2>/dev/null
    done
}

umask 022
expect 0 "a master key for SSE-S3" "$SHOAL" sse-key add "$work/sse.keys" first
# With an empty environment, no client finds the user's keys, logins or proxy.
env -i PATH="$PATH" HOME="$work" WORK="$work" MATRIX="${MATRIX:-${SAMPLE_ALL:+all}}" AWS_EC2_METADATA_DISABLED=true \
    SHOAL="$SHOAL" SHOAL_LIBRARY="$TOOLS/libshoal.so.0" SHOAL_PREVIOUS="$old" \
    PYTHONPATH="$top/cli/python:$top/tests/s3" PYTHONPYCACHEPREFIX="$s3_venv/cache" \
    "$s3_venv/bin/python" "$top/tests/matrix/run.py" "$(sh "$top/tests/sample.sh" number matrix)" ||
    fail "the matrix; repeat a cell with MATRIX=NAME"
ok "the matrix"
