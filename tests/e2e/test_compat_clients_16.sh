#!/bin/sh
# The formats that clients store since protocol 16 keep their meaning: the S3 configuration, backups, and the state directory.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/../compat/lib.sh"
. "$(dirname "$0")/backup_lib.sh"
. "$(dirname "$0")/../compat/clients-16/s3_lib.sh"
command -v curl >/dev/null || skip "curl is not installed"
unpack "$compat/clients-16/clients.tar.xz"
cd "$work" || exit 1

check_rights() { # WHERE
    s3_gives 200 second /own/k
    s3_gives 403 second /estate/k
    s3_gives 403 '' /estate/k
    s3_gives 200 reader /docs/k
    s3_gives 403 reader /gone/k
    ok "no right passes on with a name $1"
}

snapshots_of() { # BACKUP
    (cd "$1/snapshots" && printf '%s\n' * | sed 's/^0*//' | xargs)
}

found 2 --arcs 2 --replicas 1
expect 0 "a backup of format 6 is restored" shoal 2 restore daily
stop_node 2
serve_s3 2
check_rights "after a restore"
stop_node 2

serve_s3 1
check_rights "in the stored swarm"
s3_gives 403 declared /docs/k
ok "a key ends with its stored declaration"

must shoal 1 backup daily
[ "$(snapshots_of daily)" = '1 3 4 5 6 7 8 9' ] || fail "the automatic retention leaves $(snapshots_of daily)"
must shoal 1 backup chosen
[ "$(snapshots_of chosen)" = '3 4 5 6 7 8 9' ] || fail "the chosen retention leaves $(snapshots_of chosen)"
ok "each backup keeps its retention"

mkdir mnt
mv note.disk "$XDG_STATE_HOME/shoal/backups/$(printf %s "$(realpath mnt)" | b2sum -l 256 | cut -d ' ' -f 1).disk"
refused 1 'no disk is mounted' "the note of a disk" shoal 1 backup mnt/swarm

expect 0 "the note of a removal" shoal 1 undo -r site/
[ "$(shoal 1 ls site/)" = site/later ] || fail "it restores $(shoal 1 ls site/)"

XDG_STATE_HOME=$work/no-base expect 1 "a deployment is held without its base" shoal 1 sync --delete --folders sources/web/ targets/web/
expect 0 "and passes with it" shoal 1 sync --delete --folders sources/web/ targets/web/
