#!/bin/sh
# Made clients.tar.xz, as root: one node with the S3 configuration of format 2, two backups of format 6, and a state directory.
# shellcheck shell=dash disable=SC2154,SC2016 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/isolated.sh"
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../../e2e")
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/../../e2e/backup_lib.sh"
. "$(dirname "$0")/s3_lib.sh"
cd "$work" || exit 1

import_key() { # NAME ACCESS-KEY OPTION...
    local name=$1 access_key=$2
    shift 2
    echo "$access_key-secret" | shoal 1 key import --name "$name" "$@" "$access_key" >/dev/null || fail "cannot import $name"
}

found 1 --arcs 2 --replicas 1
stop_node 1
serve_s3 1 SHOAL_KEYS='declared declared-secret docs'
echo text >text

# The second alice has an ID. The first has owned `estate`, whose file has a public ACL.
import_key alice first --create-buckets
s3_gives 200 first /estate -X PUT
s3_gives 200 first /estate/k -T text -H 'x-amz-acl: public-read'
must shoal 1 key rm alice
import_key alice second --create-buckets
s3_gives 200 second /own -X PUT
s3_gives 200 second /own/k -T text

# The reader's rights on `gone` are those on an earlier bucket, as after a deletion by the library.
must shoal 1 put text docs/k
must shoal 1 put text gone/k
import_key reader reader
must shoal 1 key allow --read reader docs
must shoal 1 key allow --read reader gone
must shoal 1 kv put s3-system/config granted/gone 1

# Two removals follow each other at once, so that only the note separates them.
must shoal 1 put text site/earlier
must shoal 1 put text site/later
must shoal 1 rm site/earlier
must shoal 1 rm -r site/

# The target of a deployment has its old files and its new ones, and the base has the size of the source.
mkdir old new
for n in $(seq 24); do
    echo "$n" >"old/old-$n"
    echo "$n" >"new/new-$n"
done
must shoal 1 put -r old sources/web/
must shoal 1 sync --folders sources/web/ targets/web/
must shoal 1 rm -r --now sources/web/
must shoal 1 put -r new sources/web/
must shoal 1 sync --folders sources/web/ targets/web/

mkdir mnt
unshare --mount sh -c 'mount -t tmpfs disk mnt && "$0" backup -d 1 mnt/swarm' "$SHOAL" >/dev/null || fail "a backup to a disk"
mv "$XDG_STATE_HOME"/shoal/backups/*.disk note.disk
for n in $(seq 8); do
    must shoal 1 backup daily
    must shoal 1 backup --keep 7 chosen
done
rm -r "$XDG_STATE_HOME/shoal/backups"

stop_node 1
pack "$compat/clients-16/clients.tar.xz" 1 daily chosen state-home note.disk
