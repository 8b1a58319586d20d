#!/bin/sh
# make.sh DIRECTORY: made this fixture, with SHOAL set to release 0.4.0. Its second snapshot lacks a lost version.
out=$(realpath "$1")
here=$(dirname "$0")
# shellcheck source=tests/e2e/lib.sh
. "$here/../../e2e/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$here/../../e2e/backup_lib.sh"

found 1 --arcs 16 --replicas 1
must put_text 1 docs/intact text
must put_text 1 docs/report first
must shoal 1 backup "$work/backup-2"
marked_file "$work/second" lost
must put 1 "$work/second" docs/report
stop_node 1
must corrupt_marks 1 lost
start 1
expect 7 "the second backup" shoal 1 backup "$work/backup-2"
tar -C "$work" --owner 0 --group 0 --numeric-owner -cJf "$out/backup.tar.xz" backup-2
