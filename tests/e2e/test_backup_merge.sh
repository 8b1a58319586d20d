#!/bin/sh
# 'shoal restore --merge' adds one history to another: files, versions, settings, spaces and fences.
# tests/s3/with_standby.py checks the S3 keys and policies.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
b=$work/backup
export XDG_CONFIG_HOME="$work/config"

equal() { # WHAT FOUND EXPECTED
    [ "$2" = "$3" ] || fail "$1: '$2' instead of '$3'"
    ok "$1"
}
reports() { # PATTERN
    grep -qE -- "$1" "$work/stdout" || fail "the report lacks '$1': $(cat "$work/stdout")"
}
versions() { # N PREFIX: prints their contents, newest first
    shoal "$1" ls -r --versions --json "$2" | jq -r '.[] | "\(.version) \(.name)"' | while read -r version name; do
        printf '%s ' "$(shoal "$1" get --version "$version" "$name" -)"
    done
}
listing() { # N
    local bucket
    for bucket in docs plain share; do
        shoal "$1" ls -r --versions --json "$bucket/"
    done
    shoal "$1" kv ls config
}

for node in 1 2 3; do
    found "$node" --arcs 4 --replicas 1
done

# --- a swarm with other data gets what a whole restore gives ---

fill_swarm 1
must shoal 1 space set config size=1000
must shoal 1 backup "$work/first"
must put_text 3 own/file text
refused 4 'not empty.*--merge' "a whole restore points to the merge" shoal 3 restore "$work/first"
expect 0 "a merge" shoal 3 restore --merge "$work/first"
reports 'restart the holders of locks'
must shoal 3 rm --now own/file
describe_swarm 1 | grep -v '^{"after_seconds' >"$work/before"
describe_swarm 3 | grep -v '^{"after_seconds' | diff "$work/before" - || fail "the merged swarm differs"
equal "a bucket has its settings" "$(shoal 3 bucket stat --json docs)" "$(shoal 1 bucket stat --json docs)"
check_fences 3 "$token"
must shoal 1 bucket set docs files=0

# --- two histories of the same names ---

must shoal 1 bucket create plain compress=zstd versions=3 keep=30d
for node in 1 2; do
    must shoal "$node" bucket create share layout=fs
    for name in plain/same plain/deleted plain/withdrawn plain/edited plain/replaced; do
        must put_text "$node" "$name" common
    done
    must put_text "$node" share/dir/both "tree $node"
    must put_text "$node" "share/dir/only$node" "tree $node"
    must shoal "$node" kv put config both "value $node"
    must shoal "$node" kv put config "only$node" "value $node"
done
echo secret >"$work/secret"
chmod 644 "$work/secret"
touch -d 2020-01-01T00:00:00Z "$work/secret"
must put 1 "$work/secret" share/secret
must put 1 "$work/secret" plain/dated
echo newer >"$work/secret"
chmod 600 "$work/secret"
touch -d 2021-01-01T00:00:00Z "$work/secret"
must put 2 "$work/secret" share/secret
must put 2 "$work/secret" plain/dated
must shoal 2 kv put config both "value 2"
must put_text 1 plain/edited later
must put_text 2 plain/replaced later
must shoal 1 rm plain/withdrawn
must shoal 2 rm plain/deleted
must put_text 1 plain/gone theirs
must put_text 2 plain/gone mine
must shoal 2 rm plain/gone
must shoal 2 bucket create paused versioning=enabled
must shoal 2 bucket set paused versioning=suspended
must shoal 1 bucket create paused versions=3
must put_text 1 paused/file first
must put_text 1 paused/file second
must put_text 2 docs/history mine
marked_file "$work/large" large
must put 1 "$work/large" plain/large
must put 2 "$work/large" plain/large
must shoal 1 backup "$b"
stop_node 2
corrupt_marks 2 large-1 || fail "no chunk to corrupt"
start 2

refused 4 'restore --merge' "a restore of a space points to the merge" shoal 2 restore --space config "$b"
refused 2 'takes no name' "a merge never overwrites" shoal 2 restore --merge --overwrite "$b"
listing 2 >"$work/before"
expect 0 "a dry run" shoal 2 restore --merge -n "$b"
reports "file docs/history: last stored .*; the backup's, .* would become docs/history.conflict-"
for name in plain/dated share/secret; do
    reports "file $name: last modified 2021-01-01T00:00:00Z; the backup's, modified 2020-01-01T00:00:00Z, would become"
done
reports "value of both .* has had 1 change since"
reports '^A later time does not prove newer content'
reports '^Would be added'
reports 'has not checked the saved content'
! grep -E 'is now|^Added' "$work/stdout" || fail "the dry run reports changes as made"
reports 'space config: the key only1'
listing 2 | diff "$work/before" - || fail "the dry run has changed the swarm"

"$SHOAL" sync -d "$work/2" --watch --back "$work/mirror" paused/ >"$work/mirror.log" 2>&1 &
mirror=$!
pids="$pids $mirror"
wait_for 60 "the mirror's first pass" grep -q 'whole tree' "$work/mirror.log"
expect 0 "the merge" shoal 2 restore --merge "$b"
reports 'halt the mirrors.*--source-id'
wait_for 60 "the mirror halts" grep -q -e --source-id "$work/mirror.log"
signal TERM "$mirror"
wait "$mirror"
"$SHOAL" sync -d "$work/2" --watch --source-id "$(sed -n 's/.*--source-id //p' "$work/mirror.log")" --back "$work/mirror" paused/ >/dev/null 2>&1 &
mirror=$!
pids="$pids $mirror"
wait_for 60 "the mirror continues" grep -qs second "$work/mirror/file"
signal TERM "$mirror"
conflicts=$(grep -o 'config\.conflict-[0-9a-f]*' "$work/stdout")
history=$(grep -o 'docs/history\.history-[0-9a-f]*' "$work/stdout")
reports 'file docs/history: .* is now docs/history.conflict-'
reports 'file plain/deleted: the swarm has removed it'
reports 'file plain/withdrawn: it is removed in the backup'
equal "both sides of a conflict, and all old versions" "$(versions 2 docs/history)" 'mine version 3 version 2 version 1 '
equal "an earlier state is not replaced" "$(versions 2 plain/edited)" 'common later '
equal "a version that would expire is kept" "$(versions 2 plain/replaced.conflict)" 'common '
equal "a removed file is not covered" "$(versions 2 plain/gone)" 'mine theirs '
expect 3 "and stays removed" shoal 2 stat plain/gone
equal "suspended versioning drops no version" "$(versions 2 paused/file)" 'second first '
equal "removals of either side change nothing" "$(shoal 2 ls -r plain/ | grep -E 'deleted|withdrawn|same' | xargs)" 'plain/same plain/withdrawn'
equal "a file system has both sides" "$(shoal 2 ls -r share/dir/ | grep -v '/$' | while read -r name; do
    printf '%s ' "$(shoal 2 cat "$name")"
done)" 'tree 2 tree 1 tree 1 tree 2 '
equal "a conflict is as private as its file" "$(shoal 2 stat --json "$(shoal 2 ls share/ | grep secret.conflict)" | jq .mode)" \
    "$(shoal 2 stat --json share/secret | jq -e .mode)"
equal "a space has both sides" "$(shoal 2 kv get config both), $(shoal 2 kv get "$conflicts" both), $(shoal 2 kv get config only1), $(shoal 2 kv get config only2)" \
    'value 2, value 1, value 1, value 2'
equal "an existing bucket gets its settings, but no lower limit for its old versions" \
    "$(shoal 2 bucket stat --json plain | jq -c '[.compress, .automatic, .versions]')" '["zstd",false,100]'
must_be_same 2 plain/large "$work/large"

must put_text 2 "$history" edited
must put_text 2 "$(shoal 2 ls -r share/dir/ | grep conflict)" edited
listing 2 >"$work/before"
expect 0 "a second merge" shoal 2 restore --merge --json "$b"
equal "adds nothing" "$(result '[.files, .old_versions, .keys, .repaired, .failed] | add')" 0
listing 2 | diff "$work/before" - || fail "it has changed the swarm"

# --- an interrupted history is completed, and is no conflict ---

for text in first second third; do
    must put_text 1 plain/steps "$text"
done
must shoal 1 backup "$b"
flip_block "$b" "$(printf second | digest_of -)"
expect 1 "a merge that stops within a history" shoal 2 restore --merge "$b"
grep -q 'another copy of the backup' "$work/stderr" || fail "it gives no remedy: $(cat "$work/stderr")"
found 4 --arcs 4 --replicas 1
expect 7 "--skip-corrupt passes that version" shoal 4 restore --merge --skip-corrupt "$b"
equal "and stores the others" "$(versions 4 plain/steps)" 'third first '
flip_block "$b" "$(printf second | digest_of -)"
flip_block "$b" "$(printf third | digest_of -)"
expect 0 "a corrupt file that the swarm has is no loss" shoal 4 restore --merge --skip-corrupt -n "$b"
! grep -i 'steps.*corrupt\|cannot read' "$work/stdout" "$work/stderr" || fail "it is reported"
expect 7 "one that it lacks is" shoal 3 restore --merge --skip-corrupt -n "$b"
reports 'file plain/steps: it is STILL MISSING'
reports 'failed 0; left out CORRUPT versions 1$'
flip_block "$b" "$(printf third | digest_of -)"
expect 0 "is repeated" shoal 2 restore --merge "$b"
equal "and completes it" "$(versions 2 plain/steps)" 'third second first '
! shoal 2 space ls | grep shoal-restore || fail "the merge has left its space"

# --- settings that would refuse or lock the saved files come after them ---

must put_text 1 strict/file text
must shoal 1 bucket set strict sse=required
must shoal 1 bucket create locked versioning=enabled
must put_text 1 locked/file text
must shoal 1 bucket set locked object-lock=compliance:1d
must shoal 1 backup "$b"
must put_text 2 locked/own text
expect 0 "a merge of files that are older than their settings" shoal 2 restore --merge "$b"
reports 'bucket locked: it gets object lock'
equal "the bucket has its settings" "$(shoal 2 bucket stat --json strict)" "$(shoal 1 bucket stat --json strict)"
expect 0 "a file without a lock gets none" shoal 2 rm --now locked/file

# --- content that cannot be merged ---

must shoal 1 bucket create other layout=fs
must put_text 1 other/file text
must shoal 1 bucket create sealed --encrypt
must put_text 1 sealed/file first
must shoal 1 backup "$b"
must shoal 2 bucket create other
must put_text 2 other/own text
expect 7 "a bucket of another kind is left out" shoal 2 restore --merge "$b"
reports "bucket other: .*'shoal bucket rm'"
must shoal 2 rm -r --now other/
must shoal 2 bucket rm other
must put_text 1 sealed/file theirs
must put_text 2 sealed/file mine
must shoal 1 backup "$b"
expect 7 "and so is an encrypted conflict" shoal 2 restore --merge "$b"
reports 'file sealed/file: .*only in the backup'
must "$SHOAL" restore --to "$work/out" "$b" sealed/file
equal "the remedies work" "$(shoal 2 cat other/file) $(shoal 2 cat sealed/file) $(cat "$work/out/sealed/file")" 'text mine theirs'
must shoal 2 restore --overwrite "$b" sealed/file
equal "and so does --overwrite" "$(shoal 2 cat sealed/file)" theirs
mkdir "$work/bad-keys" && echo garbage >"$work/bad-keys/sealed.key"
expect 0 "a backup beside a corrupt key" env SHOAL_BUCKET_KEYS="$work/bad-keys" "$SHOAL" backup -d "$work/1" "$b"
[ ! -s "$work/stderr" ] || fail "it reads the key: $(cat "$work/stderr")"

# --- a restore by name ---

must put_text 3 plain/own text
expect 0 "a restore of a bucket by name" shoal 3 restore "$b" plain
grep -q 'restore --merge' "$work/stderr" || fail "it does not mention the merge"
grep -q 'lacks its saved class or compression' "$work/stderr" || fail "it does not warn of the storage policy"
must put_text 3 plain/edited newer
expect 1 "its settings, with a file that differs" shoal 3 restore -n --bucket-settings "$b" plain
grep -q 'add --no-files' "$work/stderr" || fail "it advises: $(cat "$work/stderr")"
refused 3 "no bucket" "only the settings of a file" shoal 3 restore --bucket-settings --no-files "$b" plain/same
must shoal 3 restore --bucket-settings --no-files "$b" plain
equal "--bucket-settings gives the storage policy" "$(shoal 3 bucket stat --json plain | jq -r .compress)" zstd
must shoal 3 restore --bucket-settings "$b" plain/same

must shoal 3 bucket create versioned versioning=enabled
must put_text 3 versioned/page older
must put_text 3 versioned/page Marker-newest
must shoal 3 backup "$work/third"
stop_node 3
LC_ALL=C sed -i s/Marker-newest/Marker-rotten/g "$work/3/meta/data.mdb"
must shoal 3 rescue --repair --yes
start 3
expect 3 "a repair loses a current version" shoal 3 stat versioned/page
expect 0 "a restore stores it above the old one" shoal 3 restore "$work/third" versioned/page
equal "the file has both" "$(versions 3 versioned/page)" 'Marker-newest older '
