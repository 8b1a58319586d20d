# Runs the test again in its own mount and network namespaces, or skips it. Its mounts vanish when it ends. Read this
# file before lib.sh.
# shellcheck shell=dash
if [ -z "${SHOAL_TEST_ISOLATED:-}" ]; then
    unshare --mount --net true 2>/dev/null || {
        echo 'skip: namespaces need root'
        exit 77
    }
    SHOAL_TEST_ISOLATED=1 exec unshare --mount --net sh "$0" "$@"
fi
# A mount process ends only when no namespace has its mount, so these copies would stall the tests that made them.
umount --all --lazy --no-canonicalize --types fuse.shoal 2>/dev/null
ip link set lo up || exit 1
