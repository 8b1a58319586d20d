#!/bin/sh
# S3 gateways of this build and of the previous release keep the rules of a bucket while their node restarts and joins.
# ROUNDS=50 repeats that more often.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"

need_previous
export SHOAL_PREVIOUS="$old"
run_s3_tests -s with_previous_gateway.py "$@"
