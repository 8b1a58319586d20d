#!/bin/sh
# Backup and restore between single nodes: the round trip, refusals, retention, and the frozen backup of format 1.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
b=$work/backup
export XDG_CONFIG_HOME="$work/config"

log_in() { # N ACCESS NAME
    shoal "$1" invite --client --allow "$2" | must "$SHOAL" login --as "$3"
}

for node in 1 2 3; do
    found "$node" --arcs 16 --replicas 1
done
fill_swarm 1
export SHOAL_JOB_KEY="$work/job.key"
must "$SHOAL" job key
must shoal 1 job add nightly --pool night --cron @daily -- true
describe_swarm 1 >"$work/before"
must shoal 1 kv put config2 leased 1 --lease 1h
log_in 1 write writer
log_in 1 admin old
log_in 2 admin new
refused 1 'admin access' "a backup without admin access" "$SHOAL" backup -s writer "$b"
expect 0 "a backup by a remote client" "$SHOAL" backup -s old --json "$b"
[ "$(result '[.snapshot, .fences, .leased_keys] | join(" ")')" = "1 3 1" ] || fail "its result: $(cat "$work/stdout")"
expect 0 "a backup without changes" shoal 1 backup --json --keep 2 "$b"
[ "$(result '.read_bytes == 0 and .written_bytes < 1000')" = true ] || fail "it copies again: $(cat "$work/stdout")"
expect 0 "verification needs no swarm" "$SHOAL" backup --verify "$b"

mkdir "$work/other" && echo mine >"$work/other/file"
refused 1 'neither empty nor' "a directory with other files" shoal 1 backup "$work/other"
[ "$(ls "$work/other")" = file ] || fail "the refused directory was changed"
refused 2 'not a local directory' "standard output as the backup" shoal 1 backup -
refused 1 'data directory of a node' "a backup inside a node" shoal 1 backup "$work/2/backup/"
[ ! -e "$work/2/backup" ] || fail "the refused directory was created"
refused 1 'not a Shoal backup' "a restore from it" shoal 2 restore "$work/other"
refused 4 'another swarm' "the backup of another swarm" shoal 2 backup "$b"
refused 1 'in use' "two runs at once" flock "$b" "$SHOAL" backup -d "$work/1" "$b"
refused 4 'not empty' "a restore into a swarm with data" shoal 1 restore "$b"
refused 3 'no snapshot 9' "an unknown snapshot" shoal 2 restore --snapshot 9 "$b"

must shoal 2 kv put --lease 20m s3-system/web-logins link '' # the record of a login at the new swarm's dashboard
expect 0 "a restore by a remote client" "$SHOAL" restore -s new "$b"
said_once 'job nightly in pool night will not run' "a restored job" "$work/stderr"
describe_swarm 2 | diff "$work/before" - || fail "the restored swarm differs"
check_fences 2 "$token"
expect 0 "a backup of the restored swarm" shoal 2 backup "$work/second"
[ "$(cut -d ' ' -f 2- "$work/second/snapshots/00000001" | jq .era)" = 1 ] || fail "it does not record the era"

random_file "$work/random" 1000000
must put 1 "$work/random" unused/random
must shoal 1 backup "$b"
must shoal 1 rm unused/random
must shoal 1 backup "$b"
held=$(du -sk "$b" | cut -f 1)
must shoal 1 backup "$b"
[ "$(echo "$b"/snapshots/*)" = "$b/snapshots/00000004 $b/snapshots/00000005" ] || fail "--keep is not remembered"
[ "$(du -sk "$b" | cut -f 1)" -lt $((held - 900)) ] || fail "unused blocks stay"
expect 0 "the kept snapshots are intact after old content was dropped" "$SHOAL" restore --verify "$b"

fixture=$e2e/../compat/backup-1
tar -C "$work" -xf "$fixture/backup.tar.xz" || fail "unpacking the fixture"
expect 0 "a backup of format 1 is intact" "$SHOAL" backup --verify "$work/backup-1"
expect 0 "and is restored" shoal 3 restore "$work/backup-1"
# The fixture is older than storage policies, so its buckets get the default one.
describe_swarm 3 | sed 's/^{"after_seconds":0,"class":"replicated","compress":"none",/{/' |
    diff "$fixture/expected.txt" - || fail "the restored fixture differs"
check_fences 3 "$(cat "$fixture/token.txt")"

header='{"format":2}'
echo "$(printf %s "$header" | b2sum -l 256 | cut -d ' ' -f 1) $header" >"$b/shoal-backup"
refused 1 'format 2' "a later format" shoal 1 backup "$b"
