#!/bin/sh
# Every command that runs for long survives a paused reader, a full disk and logrotate. See logs.py.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
command -v logrotate >/dev/null || skip 'logrotate is not installed'
[ "$(id -u)" -eq 0 ] || skip 'an agent and a small disk need root'
unshare --mount true 2>/dev/null || skip 'a small disk needs CAP_SYS_ADMIN'
[ -c /dev/fuse ] || skip 'a mount needs /dev/fuse'
chmod 711 "$work"
cd "$work" || exit 1
found 1 --arcs 1 --replicas 1
SHOAL_DATA=$work/1 SHOAL_JOB_KEY=$work/job.key PYTHONPATH=$e2e/../shared PYTHONDONTWRITEBYTECODE=1 \
    unshare --mount python3 "$e2e/logs.py" "$SHOAL" "$e2e/../../cli/packaging/shoal.logrotate" || fail "a log"
