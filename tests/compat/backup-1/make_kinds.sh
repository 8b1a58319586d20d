#!/bin/sh
# Made kinds.tar.xz, with SHOAL set to release 0.4.0 and OLD_SHOAL to 0.3.0: the backup that the older client makes of the
# fixture 0.4.0. It knows neither encrypted buckets nor file systems.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(cd "$(dirname "$0")/../../e2e" && pwd)
. "$(dirname "$0")/../../e2e/backup_lib.sh"
. "$(dirname "$0")/../../e2e/tree_lib.sh"
. "$(dirname "$0")/../lib.sh"

unpack "$compat/0.4.0/node.tar.xz"
start_unpacked
attach 1
rm -r "$m/deep" "$m/special" "$m"/docs/odd* # Only a mount can read these.
detach
must shoal 1 rm -r --now home/special/
export SHOAL_BUCKET_KEYS="$work/keys"
cp "$work/keys/private.key" "$work/keys/empty.key"
must shoal 1 bucket create --encrypt empty
must shoal 1 bucket create synced layout=fs
must put_text 1 synced/path "first a file"
must shoal 1 rm synced/path
must put_text 1 synced/path/file "then a directory"
must "$OLD_SHOAL" backup -d "$work/1" "$work/kinds"
pack "$compat/backup-1/kinds.tar.xz" kinds
