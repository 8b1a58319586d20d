#!/bin/sh
# The store of release 0.4.0 opens with its file system, snapshots, feed, encrypted bucket and SSE objects.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/backup_lib.sh"
. "$(dirname "$0")/../compat/lib.sh"
. "$(dirname "$0")/../compat/0.4.0/lib.sh"

object_is() { # CLIENT KEY SIZE
    content_of "$2" "$3" >"$work/expected"
    "$1" GET "sealed/$2" | cmp - "$work/expected" || fail "sealed/$2 differs"
}

unpack "$compat/0.4.0/node.tar.xz"
start_unpacked
describe_store 1 | diff -u "$compat/0.4.0/store.txt" - || fail "the versions or the snapshots differ"
ok "the encrypted bucket and the file system have all versions"

rm -r "$SHOAL_BUCKET_KEYS"
! put_text 1 private/plain text 2>/dev/null || fail "the encrypted bucket accepts plain text"
expect 0 "the recovery key is accepted" shoal 1 bucket key import private <"$work/recovery-key"

start_gateway 1 200
object_is s3 small 100
object_is s3 large 70000
object_is s3 multipart 5000
object_is s3 plain 100
object_is s3_with_customer_key customer 3000
s3 PUT sealed/new -i -d text | grep -qi '^x-amz-server-side-encryption: AES256' || fail "the default encryption is lost"
ok "the gateway decrypts the objects, and encrypts a new one"

must put_text 1 watched/new text
for event in 'Created:Put watched/kept' 'Created:Put watched/removed' 'Removed:Delete watched/removed' \
    'Created:Put watched/new'; do
    wait_for 60 "the event $event" grep -qx "s3:Object$event" "$work/events"
done
ok "the feed delivers its waiting changes and a new one"

with_keys() { # ARGUMENT...
    SHOAL_S3_SSE_KEYS_FILE=$work/sse.keys "$SHOAL" -d "$work/1" "$@"
}
put_encrypts() {
    echo text | with_keys put - sealed/own 2>/dev/null && [ "$(stat_json 1 sealed/own .encryption)" = SSE-S3 ]
}
content_of multipart 5000 >"$work/expected"
with_keys cat sealed/multipart | cmp - "$work/expected" || fail "a command does not decrypt sealed/multipart"
wait_for 60 "the gateway moves the default encryption into the record" put_encrypts
ok "commands decrypt the objects, and follow the default"
stop_node s3

# Without FUSE, the test ends here as skipped.
. "$(dirname "$0")/tree_lib.sh"
describe_mounts 1 >"$work/mounts"
diff -au "$compat/0.4.0/mounts.txt" "$work/mounts" || fail "a tree differs"
ok "the file system and its snapshots have all attributes"

past=$(shoal 1 snapshot --json ls home | jq -r '.[0].created')
must put_text 1 home/probe text
expect 0 "the file system has a history since its upgrade" shoal 1 ls --at now home/probe
refused 1 history "--at does not trust the dates of that release" shoal 1 ls --at "$past" home/work/
must shoal 1 undo home/work/closed/file
[ "$(stat_json 1 home/work/closed/ '"\(.mode) \(.uid):\(.gid)"')" = '0700 12:34' ] || fail "undo has opened a directory"
ok "undo restores a directory that the release has removed"
