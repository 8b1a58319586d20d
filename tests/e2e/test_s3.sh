#!/bin/sh
# test_s3.sh [PYTEST-ARGUMENT...]: the quick tests of the S3 gateway. Paths are relative to tests/s3.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"

if [ $# -eq 0 ] && [ "${SANITIZE:-}" = thread ]; then # these reach the state that the gateway's threads share
    set -- -m 'not slow' test_server.py test_bodies.py test_notifications.py
fi
[ $# -gt 0 ] || set -- -m 'not slow'
run_s3_tests "$@"
