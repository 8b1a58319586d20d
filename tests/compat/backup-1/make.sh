#!/bin/sh
# make.sh DIRECTORY: made this fixture, with SHOAL set to release 0.3.0. Its second snapshot adds and removes entries.
out=$(realpath "$1")
here=$(dirname "$0")
# shellcheck source=tests/e2e/lib.sh
. "$here/../../e2e/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$here/../../e2e/backup_lib.sh"

found 1 --arcs 16 --replicas 1
fill_swarm 1
must put_text 1 unused/early text
must shoal 1 backup "$work/backup-1"
must shoal 1 rm unused/early
must shoal 1 counter add visits
must shoal 1 backup "$work/backup-1"
describe_swarm 1 >"$out/expected.txt"
echo "$token" >"$out/token.txt"
tar -C "$work" --owner 0 --group 0 --numeric-owner -cJf "$out/backup.tar.xz" backup-1
