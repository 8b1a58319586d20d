#!/bin/sh
# The slow tests of the S3 gateway: faults, limits, and unchanged clients such as awscli, rclone and restic.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/s3_lib.sh
. "$e2e/s3_lib.sh"

unpack_program nginx /usr/sbin/nginx || tail -n 1 "$work/install"
run_s3_tests -m slow "$@"
