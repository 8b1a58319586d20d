#!/bin/sh
# The tests of test_slow_web_pages.sh behind nginx, which serves HTTPS with the manual's configuration, below a path.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

unpack_program nginx /usr/sbin/nginx || skip 'nginx is not installed, and apt cannot download it'
FRONT=nginx sh "$e2e/test_slow_web_pages.sh"
