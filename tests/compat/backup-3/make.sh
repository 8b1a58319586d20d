#!/bin/sh
# make.sh DIRECTORY: made this fixture, with SHOAL set to release 0.4.0. It has a bucket with the layout fs.
out=$(realpath "$1")
here=$(dirname "$0")
# shellcheck source=tests/e2e/lib.sh
. "$here/../../e2e/lib.sh"
# shellcheck source=tests/e2e/tree_lib.sh
. "$here/../../e2e/tree_lib.sh"

found 1 --arcs 16 --replicas 1
expect 0 "a bucket" shoal 1 bucket create home layout=fs
attach 1
fill_tree
describe_tree "$m" >"$out/expected.txt"
detach
expect 0 "the backup" shoal 1 backup "$work/backup-3"
tar -C "$work" --owner 0 --group 0 --numeric-owner -cJf "$out/backup.tar.xz" backup-3
