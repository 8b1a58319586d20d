#!/bin/sh
# Backup and restore between single nodes: the round trip, refusals, retention, single files, and the frozen formats.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
b=$work/backup
export XDG_CONFIG_HOME="$work/config"

log_in() { # N ACCESS NAME
    shoal "$1" invite --client --allow "$2" | must "$SHOAL" login --as "$3"
}

for node in 1 2 3 4; do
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
era=$(($(shoal 2 lock era -- printenv SHOAL_FENCE) >> 40))
[ "$(cut -d ' ' -f 2- "$work/second/snapshots/00000001" | jq -c '[.era, .last_node]')" = "[$era,1]" ] ||
    fail "it does not record the era and the last member"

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

# --- retention counts only intact snapshots -------------------------------------------------------------------------

snapshots() {
    "$SHOAL" restore --list --json "$b" | jq -r '[.snapshots[].snapshot] | join(" ")'
}
must put_text 1 unused/note sixth
must shoal 1 backup "$b"
flip_block "$b" "$(printf sixth | digest_of)"
must put_text 1 unused/note seventh
expect 7 "a backup after one with a corrupt block" shoal 1 backup "$b"
[ "$(snapshots)" = "5 6 7" ] || fail "the intact snapshot was removed: $(snapshots)"
echo garbage >"$b/snapshots/00000007"
expect 7 "a backup after an unreadable one" shoal 1 backup "$b"
cp "$work/stderr" "$work/pruned"
[ -f "$b/snapshots/00000005" ] || fail "the intact snapshot was removed"
expect 1 "a corrupt block is not restored" "$SHOAL" restore --snapshot 6 --to "$work/corrupt" "$b" unused/note
[ ! -e "$work/corrupt/unused/note" ] || fail "the corrupt file was written"
grep -q 'only in older snapshots' "$work/pruned" || fail "the backup advises: $(cat "$work/pruned")"
cp -a "$b" "$work/accepted"
expect 1 "verification finds the older snapshots" "$SHOAL" backup --verify "$work/accepted"
grep -q 'To accept the loss.*accepted/snapshots' "$work/stderr" || fail "it advises: $(cat "$work/stderr")"
rm "$work"/accepted/snapshots/0000000[67]
expect 0 "and passes once they are deleted" "$SHOAL" backup --verify "$work/accepted"

# --- single files ---------------------------------------------------------------------------------------------------

mkdir -p "$work/tree/sub" "$work/tree/empty"
echo text >"$work/tree/sub/file"
ln "$work/tree/sub/file" "$work/tree/hard"
ln -s sub/file "$work/tree/link"
must shoal 1 bucket create trees versions=3 compress=zstd
must shoal 1 put -r "$work/tree" trees/t/
must put_text 1 trees/../docs/outside text 2>/dev/null
latin1=$(printf 'K\366ln')
mkdir -p "$work/odd/$latin1" && echo text >"$work/odd/$latin1/a"
must shoal 1 sync "$work/odd" odd
expect 0 "a backup with two intact snapshots" shoal 1 backup "$b"
[ "$(snapshots)" = "8 9" ] || fail "the corrupt snapshots stay: $(snapshots)"

listed() { # NAME...
    "$SHOAL" restore --list --json "$b" "$@" | jq -r '[.[] | "\(.name):\(.state)"] | join(" ")'
}
[ "$(listed 'docs/h*' s3://unused)" = "docs/history:old docs/history:old docs/history:current unused/note:current" ] ||
    fail "the listing of a prefix and a bucket: $(listed 'docs/h*' s3://unused)"
refused 3 "no file, folder or bucket 'docs/hist'" "the start of a name" shoal 1 restore "$b" docs/hist
refused 3 'no file' "an empty name" shoal 1 restore --overwrite "$b" ''
refused 3 'only old versions' "a file that was removed before the backup" shoal 1 restore "$b" docs/removed
refused 3 "only old versions of 'docs/removed'" "also among other names" shoal 1 restore "$b" docs/numbers docs/removed
refused 2 'require a name' "--overwrite of a whole swarm" shoal 1 restore --overwrite "$b"

out=$work/out
refused 1 'leads outside' "a restore to a directory, except for a name that leaves its bucket" "$SHOAL" restore --to "$out" "$b" trees 'plain*' docs/numbers
diff -r --no-dereference "$work/tree" "$out/trees/t" || fail "the tree differs"
[ -f "$out/default/plain \"ü\" name" ] || fail "the default bucket is missing"
[ "$(stat -c '%a %Y' "$out/docs/numbers") $(stat -c %h "$out/trees/t/hard")" = "640 1234567890 2" ] || fail "their metadata differs"
expect 0 "a name that is not UTF-8, in its local spelling" "$SHOAL" restore --to "$out" "$b" "odd/$latin1"
[ "$(cat "$out/odd/$latin1/a")" = text ] || fail "that file is missing: $(find "$out/odd")"
echo newer >"$out/docs/numbers"
refused 1 'differs from the backup' "a newer local file" "$SHOAL" restore --to "$out" "$b" docs/numbers trees/t
[ "$(cat "$out/docs/numbers")" = newer ] || fail "it was replaced"
expect 0 "is replaced with --overwrite" "$SHOAL" restore --overwrite --to "$out" "$b" docs/numbers
cmp "$work/numbers" "$out/docs/numbers" || fail "it differs"
refused 0 'no file would be restored; 1 unchanged' "a dry run with nothing to do" "$SHOAL" restore -n --to "$out" "$b" docs/numbers
refused 0 'no file would be restored' "also in a swarm" shoal 1 restore -n "$b" docs/numbers

# A full disk can leave only the second name of a hard link.
rm "$out/trees/t/hard"
expect 0 "a restore resumes beside the other name of a hard link" "$SHOAL" restore --to "$out" "$b" trees/t
[ "$(stat -c %h "$out/trees/t/hard")" = 2 ] || fail "the names are not linked"
rm "$out/trees/t/hard"
tr -c '' x <"$work/tree/hard" >"$work/edited"
cp "$work/edited" "$out/trees/t/sub/file"
touch -r "$work/tree/hard" "$out/trees/t/sub/file"
refused 1 'sub/file: differs' "unless that has other content" "$SHOAL" restore --to "$out" "$b" trees/t
cmp "$work/edited" "$out/trees/t/sub/file" || fail "it was replaced"

must shoal 1 bucket set docs files=100
must put_text 1 docs/history newer
must shoal 1 rm docs/numbers
expect 1 "a dry run" shoal 1 restore --dry-run "$b" docs
grep -q 'restore docs/numbers' "$work/stdout" || fail "it printed: $(cat "$work/stdout")"
expect 3 "changes nothing" shoal 1 stat docs/numbers
refused 1 'docs/history has other content.*ls --versions' "a restore of a bucket into the running swarm" shoal 1 restore --json "$b" docs
[ "$(result '"\(.restored) \(.unchanged) \(.failed)"') $(shoal 1 cat docs/history)" = "1 3 1 newer" ] ||
    fail "its result: $(cat "$work/stdout")"
must_be_same 1 docs/numbers "$work/numbers"
first=$("$SHOAL" restore --list --json "$b" docs/history | jq -r '.[0].version')
expect 0 "a restore of an old version" shoal 1 restore --version "$first" --overwrite "$b" docs/history
[ "$(shoal 1 cat docs/history) $(stat_json 1 docs/history .meta.n)" = "version 1 1" ] || fail "it differs"
expect 0 "a restore of a bucket into another swarm with data" shoal 2 restore "$b" trees
[ "$(shoal 2 bucket stat --json trees)" = "$(shoal 1 bucket stat --json trees)" ] || fail "its settings differ"
must shoal 1 rm --now 'plain "ü" name'
expect 0 "a restore with write access, into an empty bucket" "$SHOAL" restore -s writer "$b" 'plain "ü" name'

# --- packs ----------------------------------------------------------------------------------------------------------

mkdir "$work/small"
seq -f %0100g 1000 | split -l 1 -d -a 3 - "$work/small/"
: >"$work/small/500 empty" # before 500 in the catalogue, and after it in a listing
echo quoted >"$work/small/600\"ü"
seq 2000 >"$work/small/700 large"
must shoal 1 put -r "$work/small" unused/small/
must put_text 1 unused/small/800-meta text --meta colour=red
held=$(du -sk "$b" | cut -f 1)
gets() {
    shoal 1 metrics | awk '/^shoal_operations_total.*operation="get"/ { sum += $2 } END { print sum + 0 }'
}
before=$(gets)
must shoal 1 backup "$b"
shoal 1 metrics | grep -q 'operation="bookmark",result="ok"} [1-9]' || fail "the metrics hide the requests for bookmarks"
[ "$(gets)" -gt "$before" ] || fail "the large file needs a get"
[ "$(gets)" -lt $((before + 50)) ] || fail "$(($(gets) - before)) gets for 1,000 small files"
must shoal 1 backup "$work/by-page"
must shoal 1 backup --bwlimit 1GB "$work/by-file"
[ "$(cut -d ' ' -f 2- "$work"/by-*/snapshots/* | jq -c .catalog | uniq -c | awk '{ print $1 }')" = 2 ] ||
    fail "pages and single gets give different catalogues"
expect 0 "small files are read by the page" "$SHOAL" backup --verify "$work/by-page"
[ "$(du -sk "$b" | cut -f 1)" -lt $((held + 350)) ] || fail "small files take more than 1.5 times their size and 200 bytes"
pack=$(place_of "$b" "$(digest_of "$work/small/000")" | cut -d ' ' -f 1)
must put 1 "$work/small/000" unused/survivor
must shoal 1 rm -r unused/small/
must shoal 1 backup --keep 1 "$b"
[ ! -e "$pack" ] || fail "a pack stays although most of it is unused"
expect 0 "its used blocks have moved" "$SHOAL" backup --verify "$b"

# --- versions that change during a listing --------------------------------------------------------------------------

# The backup is stopped before the second page of current names. It has read all old versions by then.
has_stopped() {
    [ ! -e "$work/stop" ] && grep -q '^State:.T' "/proc/$backup/status"
}
mkdir "$work/fill"
seq 1100 | split -l 1 -d -a 4 - "$work/fill/"
must shoal 1 bucket create race versions=5
must shoal 1 put -r "$work/fill" race/fill/
digit=0 # Equal content under another name would count as a move.
for name in buried put undone-first undone-removed undone-second; do
    must put_text 1 "race/$name" $((digit += 1))
    must put_text 1 "race/$name" "$digit$digit"
done
must shoal 1 backup "$b"
touch "$work/stop"
STOP_SEND=$work/stop STOP_SEND_TEXT=fill/ LD_PRELOAD=$TOOLS/libstop_send.so \
    ASAN_OPTIONS="$ASAN_OPTIONS:verify_asan_link_order=0" "$SHOAL" backup -d "$work/1" "$b" >/dev/null &
backup=$!
pids="$pids $backup"
wait_for 60 "the first listing" has_stopped
must shoal 1 undo race/buried # The first page has had this name.
must put_text 1 race/buried ddd
must shoal 1 rm race/buried
must put_text 1 race/put ccc
must shoal 1 undo race/undone-first
must shoal 1 undo race/undone-removed
touch "$work/stop"
signal CONT "$backup"
wait_for 60 "the second listing" has_stopped
must shoal 1 undo race/undone-second
must shoal 1 rm race/undone-removed
signal CONT "$backup"
wait "$backup" || fail "a backup during an undo"
sizes=$("$SHOAL" restore --list --json "$b" race/buried race/put 'race/undone*' | jq -c 'group_by(.name) | map(map(.size))')
[ "$sizes" = '[[1,2],[1,2,3],[2,1],[2,1],[2,1]]' ] || fail "the saved versions have the sizes $sizes"
ok "a backup has the versions that a listing misses during a put or an undo"

# --- tokens ---------------------------------------------------------------------------------------------------------

token_of() { # N
    shoal "$1" lock writer -- printenv SHOAL_FENCE
}
rescue() { # N NEW_N
    stop_node "$1"
    must shoal "$2" rescue --from "$work/$1" --yes 2>/dev/null
    start "$2"
}
restore_anew() { # N WHAT: its tokens must exceed $last
    found "$1" --arcs 1 --replicas 1
    expect 0 "$2" shoal "$1" restore "$work/tokens"
    [ "$(token_of "$1")" -gt "$last" ] || fail "its token $(token_of "$1") is not above $last"
    ! put_text "$1" guarded old --fence "writer:$last" 2>/dev/null || fail "it accepts the token $last"
}
found 5 --arcs 1 --replicas 1
must shoal 5 lock --guard guarded writer -- true
must shoal 5 backup "$work/tokens"
rescue 5 6
last=$(token_of 6)
restore_anew 7 "a restore of a swarm that was rescued after its backup"
rescue 7 8
last=$(token_of 8)
restore_anew 9 "a second restore from the same backup"
last=1
echo garbage >"$work/tokens/restored"
restore_anew 10 "a restore with a corrupt note of the last one"
said_once 'may repeat the fencing tokens' "its warning" "$work/stderr"
mkdir "$work/tokens/restored.tmp" # Root could write to a read-only directory.
restore_anew 11 "a restore that cannot leave its note"
said_once 'take a new backup' "its warning" "$work/stderr"
must shoal 11 backup "$work/tokens-11"
last=$(token_of 11)
found 12 --arcs 1 --replicas 1
must shoal 12 restore "$work/tokens-11"
[ "$(token_of 12)" -gt "$last" ] || fail "a new backup does not help"
[ -e "$work/tokens-11/restored" ] || fail "the restore has left no note"
must shoal 11 backup "$work/tokens-11"
[ ! -e "$work/tokens-11/restored" ] || fail "restore drills use up the eras"

# --- disks that take turns ----------------------------------------------------------------------------------------------

cd "$work" || exit 1
must shoal 12 backup rotated
mv rotated shelved
expect 0 "a backup to the next disk" shoal 12 backup rotated
[ ! -s stderr ] || fail "it warns: $(cat stderr)"
rm -r rotated && mv shelved rotated
refused 0 'lacks the snapshot' "the earlier disk as a source" "$SHOAL" restore --list rotated
cd "$OLDPWD" || exit 1

# --- frozen formats -------------------------------------------------------------------------------------------------

tar -C "$work" -xf "$e2e/../compat/backup-2/backup.tar.xz" || fail "unpacking the fixture"
refused 7 'lacks docs/report' "a restore of an incomplete snapshot of format 2" shoal 4 restore "$work/backup-2"
[ "$(shoal 4 ls -r docs/)" = docs/intact ] || fail "an old version passes for the lost one"

tar -C "$work" -xf "$e2e/../compat/backup-5/backup.tar.xz" || fail "unpacking the fixture"
expect 7 "a snapshot of format 5 has gaps" "$SHOAL" restore --to "$work/gaps" "$work/backup-5"
grep -q 'snapshot 2 omits metadata' "$work/stderr" || fail "it reports: $(cat "$work/stderr")"
[ "$(ls "$work/gaps/docs")" = kept ] || fail "it has the files $(ls "$work/gaps/docs")"
refused 1 'lacks keys' "also among its keys" shoal 4 restore --space settings "$work/backup-5"
expect 0 "the snapshot before it has none" "$SHOAL" restore --snapshot 1 --to "$work/gaps" "$work/backup-5"

fixture=$e2e/../compat/backup-1
tar -C "$work" -xf "$fixture/backup.tar.xz" || fail "unpacking the fixture"
expect 0 "a backup of format 1 is intact" "$SHOAL" backup --verify "$work/backup-1"
expect 0 "and is restored" shoal 3 restore "$work/backup-1"
# The fixture is older than storage policies, so its buckets get the default one.
# The fixture shows the automatic retention as its stored values.
describe_swarm 3 | sed -E '/"automatic":true/ { s/"keep_seconds":[0-9]+/"keep_seconds":3600/; s/"versions":100/"versions":1/; }
    s/^[{]"after_seconds":0,"automatic":[a-z]+,"class":"replicated","compress":"none",/{/' |
    diff "$fixture/expected.txt" - || fail "the restored fixture differs"
check_fences 3 "$(cat "$fixture/token.txt")"

[ "$(cut -d ' ' -f 2- "$b/shoal-backup" | jq .format)" = 2 ] || fail "release 0.3.0 would write into this backup"
header='{"format":7}'
echo "$(printf %s "$header" | b2sum -l 256 | cut -d ' ' -f 1) $header" >"$b/shoal-backup"
refused 1 'format 7' "a later format" shoal 1 backup "$b"

# --- the folders above a single file ----------------------------------------------------------------------------------

found 20 --arcs 1 --replicas 1
mkdir -p "$work/home/private/open"
echo text >"$work/home/private/open/file"
chmod 700 "$work/home/private"
must shoal 20 bucket create tree layout=fs
must shoal 20 bucket create sealed --encrypt
for bucket in flat tree sealed; do
    file=$bucket/home/private/open/file
    must shoal 20 sync "$work/home" "$bucket/home/"
    must shoal 20 backup "$work/parents"
    must shoal 20 rm -r "$bucket/home/"
    expect 0 "one file of $bucket" shoal 20 restore --json "$work/parents" "$file"
    [ "$bucket" = tree ] || [ "$(result .restored)" = 1 ] || fail "its result: $(cat "$work/stdout")"
    must shoal 20 restore --to-folder "$bucket/old" "$work/parents" "$file"
    must shoal 20 restore --to "$work/one" "$work/parents" "$file"
    must shoal 20 get -r "$bucket/" "$work/all-$bucket"
    for top in "one/$bucket" "all-$bucket" "all-$bucket/old/$bucket"; do
        [ "$(stat -c %a "$work/$top/home/private")" = 700 ] || fail "the folder in $top is not private"
    done
    chmod 750 "$work/one/$bucket/home/private"
    must shoal 20 restore --to "$work/one" "$work/parents" "$file"
    [ "$(stat -c %a "$work/one/$bucket/home/private")" = 750 ] || fail "an existing folder was changed"
done

if [ "$(id -u)" = 0 ] && unshare --map-root-user true; then
    chgrp 1234 "$work/home/private"
    must shoal 20 sync "$work/home" flat/home/
    must shoal 20 backup "$work/parents"
    refused 0 'stays private' "a folder whose group a container lacks" \
        unshare --map-root-user "$SHOAL" restore --to "$work/contained" "$work/parents" flat/home/private/open/file
fi
