#!/bin/sh
# Makes objects.tar.xz, with SHOAL set to 88d52cbb: a backup of the fixture objects-8, and of two buckets that it adds.
here=$(realpath "$(dirname "$0")")
# shellcheck source=tests/e2e/lib.sh
. "$here/../../e2e/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$here/../../e2e/backup_lib.sh"

mkdir "$work/1"
tar -xJf "$here/../objects-8/node.tar.xz" -C "$work/1"
start 1
wait_for 60 "protocol 9" shoal 1 bucket create packed compress=zstd class=coded after=1d
must shoal 1 bucket create vault object-lock=compliance:100y
must put_text 1 vault/record text
must shoal 1 backup "$work/objects"
tar -C "$work" --owner 0 --group 0 --numeric-owner -cJf "$here/objects.tar.xz" objects
