#!/bin/sh
# in_time.sh SECONDS COMMAND...: runs a test, or skips it if less than SECONDS remain until $TEST_DEADLINE, a Unix time.
if [ -n "${TEST_DEADLINE:-}" ] && [ $(($(date +%s) + $1)) -gt "$TEST_DEADLINE" ]; then
    echo "skip: the stage has used its time"
    exit 77
fi
shift
exec "$@"
