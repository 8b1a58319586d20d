#!/bin/sh
# A tree stored by a release is restored with its owners, extended attributes, hard links, holes and names: see
# tests/compat/README.md. Owners are compared only for root.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"

: >"$work/probe"
setfattr -n user.probe "$work/probe" || skip 'needs attr and a file system with extended attributes'
ignored='^$'
chown 1234:5678 "$work/probe" 2>/dev/null || ignored='^owner '

for expected in "$compat"/*/*.tree; do
    what=${expected#"$compat"/}
    unpack "${expected%.tree}.tar.xz"
    start_unpacked
    rm -rf "$work/restored"
    expect 0 "$what: get -r" shoal 2 get -r metadata/tree/ "$work/restored"
    grep -v "$ignored" "$expected" >"$work/expected"
    tree_listing "$work/restored" | grep -v "$ignored" | diff -u "$work/expected" - ||
        fail "$what: the restored tree differs"
    stop_unpacked
    ok "$what is restored"
done
