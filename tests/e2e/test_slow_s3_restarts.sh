#!/bin/sh
# S3 gateways of this build and of two releases keep the rules of a bucket while their node restarts and joins.
# ROUNDS=50 repeats that more often.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"

SHOAL_0_4_0=$(realpath "$TOOLS")/shoal-aa2a776a
SHOAL_0_5_0=$(realpath "$TOOLS")/shoal-163b185b
export SHOAL_0_4_0 SHOAL_0_5_0
sh "$e2e/build_release.sh" aa2a776a "$SHOAL_0_4_0" || exit
sh "$e2e/build_release.sh" 163b185b "$SHOAL_0_5_0" || exit
run_s3_tests -s with_old_gateways.py "$@"
