#!/bin/sh
# Restored and mirrored buckets keep their description; the manual's failover drill; the backup of one space.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"

run_s3_tests with_standby.py "$@"
