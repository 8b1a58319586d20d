#!/bin/sh
# Two minutes of the soak test (tests/soak). The commit's hash chooses the faults.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
[ -z "${SANITIZE:-}" ] || skip 'a sanitizer keeps freed memory, which would count as growth'
(: <>/dev/fuse && command -v fusermount3 && command -v nft) >/dev/null 2>&1 || skip 'it needs fuse3, nftables and /dev/fuse'
unshare --mount --net --pid --fork --mount-proc true 2>/dev/null || skip 'it needs root, for namespaces'

need_previous
seed=$(sh "$e2e/../sample.sh" number soak)
python3 "$e2e/../soak/run.py" "$SHOAL" --old "$old" --seconds 120 --seed "$seed" --suspend "$TOOLS/libsuspend.so"
