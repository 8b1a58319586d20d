#!/bin/sh
# The slow tests of the S3 gateway: faults, limits, and unchanged clients such as awscli, rclone and restic.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"

run_s3_tests -m slow
