#!/bin/sh
# I24: nodes restart during slow transfers, and one under 'shoal serve' is drained. No lease ends, and no request fails.
# ROUNDS=10 restarts each node ten times.
# shellcheck shell=dash disable=SC2015 source-path=SCRIPTDIR
load_libraries() {
    . "$(dirname "$0")/lib.sh"
    . "$e2e/s3_lib.sh"
    unpack_program nginx /usr/sbin/nginx || skip 'nginx is not installed, and apt cannot download it'
    unpack_program haproxy /usr/sbin/haproxy || skip 'haproxy is not installed, and apt cannot download it'
}

if [ -z "${SHOAL_TEST_ISOLATED:-}" ]; then # The registries are reachable only from outside the namespace.
    (load_libraries && need_s3_clients) || exit
fi
. "$(dirname "$0")/isolated.sh"
load_libraries
. "$e2e/jobs_lib.sh"
(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'

run_s3_tests -s with_planned_exits.py "$@"
