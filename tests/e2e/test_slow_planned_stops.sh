#!/bin/sh
# I24: every node and every gateway restarts in turn under load, and no request fails. ROUNDS=10 repeats that more often.
# shellcheck shell=dash disable=SC2015 source-path=SCRIPTDIR
load_libraries() {
    . "$(dirname "$0")/lib.sh"
    . "$e2e/s3_lib.sh"
    . "$e2e/etcd_lib.sh"
    unpack_program nginx /usr/sbin/nginx || skip 'nginx is not installed, and apt cannot download it'
    unpack_program haproxy /usr/sbin/haproxy || skip 'haproxy is not installed, and apt cannot download it'
}

if [ -z "${SHOAL_TEST_ISOLATED:-}" ]; then # The registries are reachable only from outside the namespace.
    (load_libraries && need_s3_clients && need_go) || exit
fi
. "$(dirname "$0")/isolated.sh"
load_libraries
(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'

# The links to the disks go into a private /etc.
mkdir "$work/etc" && mount -t tmpfs tmpfs "$work/etc" && mkdir "$work/etc/upper" "$work/etc/work" &&
    mount -t overlay overlay -o "lowerdir=/etc,upperdir=$work/etc/upper,workdir=$work/etc/work" /etc &&
    umount -l "$work/etc" && mkdir -p /etc/shoal && mount -t tmpfs tmpfs /etc/shoal && mount -t tmpfs tmpfs /var/lib ||
    skip 'a private /etc needs overlayfs'

build_go_tests
run_s3_tests -s with_planned_stops.py "$@"
