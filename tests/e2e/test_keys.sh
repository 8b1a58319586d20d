#!/bin/sh
# shoal key, its audit events, and that only admins can reach the keys.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config"

holds() { # WHAT FILTER COMMAND...
    local what=$1 filter=$2
    shift 2
    run "$@"
    [ "$status" -eq 0 ] || fail "$what: exit status $status: $(cat "$work/stderr")"
    [ "$(jq "$filter" "$work/stdout")" = true ] || fail "$what: $(cat "$work/stdout")"
    ok "$what"
}

found 1 --arcs 16

holds "there are no keys at first" '. == []' shoal 1 key ls --json
refused 3 "no key named app" "removing a missing key" shoal 1 key rm app
holds "a secret has only letters and digits" \
    'keys == ["access_key", "secret_key"] and (.secret_key | test("^[A-Za-z0-9]{40}$"))' shoal 1 key new app --json
refused 4 "exists" "a name is used once" shoal 1 key new app
holds "listings have no secrets" 'length == 1 and (.[0] | has("secret_key") or .create_buckets | not)' shoal 1 key ls --json
holds "show --secret" '.secret_key | length == 40' shoal 1 key show app --secret --json

expect 0 "allow" shoal 1 key allow app s3://photos
expect 0 "deny below it" shoal 1 key deny app photos/raw/ --write
expect 0 "allow --create-buckets" shoal 1 key allow app --create-buckets
holds "the rules" '.create_buckets and .rights == [{bucket: "photos", prefix: "", allow: ["read", "write"], deny: []},
    {bucket: "photos", prefix: "raw/", allow: [], deny: ["write"]}]' shoal 1 key show app --json
holds "a rule replaces those below it" '[.rights[].bucket] == ["*"]' shoal 1 key deny app '*' --json

refused 2 "not a key name" "a name with a slash" shoal 1 key new a/b
refused 2 "not BUCKET" "a bucket in uppercase" shoal 1 key allow app Photos
refused 2 "not a pattern" "a wildcard" shoal 1 key deny app 'photos/raw/*'
refused 2 "whole bucket" "an owner of a prefix" shoal 1 key allow app photos/x --owner
refused 2 "expected BUCKET" "allow without a bucket" shoal 1 key allow app
refused 2 "read" "rights with new" shoal 1 key new other --read

for access in write admin; do
    shoal 1 invite --client --allow "$access" | "$SHOAL" login --as "$access" >/dev/null || fail "no $access login"
done
expect 0 "an admin reads secrets" "$SHOAL" key -s admin show app --secret
refused 1 "needs admin" "a writer lists no keys" "$SHOAL" key -s write ls
refused 1 "needs admin" "a writer creates no key" "$SHOAL" key -s write new mine
refused 1 "needs admin" "a writer cannot read the space" "$SHOAL" kv -s write get s3-system/config key/app

expect 0 "an admin creates a key" "$SHOAL" key -s admin new remote --create-buckets
holds "keys name their creators" "map(.created_by) == [\"local uid $(id -u)\", \"client admin\"]" shoal 1 key ls --json
record=$(shoal 1 kv get s3-system/config key/remote)
expect 0 "a key without the command" shoal 1 kv put s3-system/config key/remote "$(echo "$record" | sed 's/"SH/"XX/')"
holds "its creator is unknown" '.created_by == null' shoal 1 key show remote --json

for bucket in a ab; do
    expect 0 "a long prefix" shoal 1 key allow app "$bucket/$(yes "$(printf '\303\251')" | head -n 300 | tr -d '\n')"
done
iconv -f UTF-8 -t UTF-8 "$work/1.log" >/dev/null || fail "a long audit event ends within a character"

import() { # SECRET ARGUMENT...
    local secret=$1
    shift
    printf '%b' "$secret" | shoal 1 key import "$@"
}
stored_secret() { # NAME SECRET
    holds "the secret of $1" ".secret_key == \"$2\"" shoal 1 key show "$1" --secret --json
}
holds "import" ".name == \"abc\" and .access_key == \"abc\" and .created_by == \"local uid $(id -u)\"" \
    import '\0357\0273\0277two  spaces\r\n' abc --json
stored_secret abc 'two  spaces'
expect 0 "a rule for it" shoal 1 key allow abc photos
expect 0 "repeating an import" import 'two  spaces' abc
while IFS='|' read -r secret cause; do
    refused 2 "invalid secret key: .*$cause" "the accident in $secret" import "$secret" padded
done <<'END'
password \n|ends with a space
password\t\r\n|ends with a space or a tab
\0357\0273\0277 password|begins with a space
password\0302\0240\r\n|invisible
pass\0342\0200\0213word|invisible
password\0343\0200\0200|invisible
"password"|in quotes
'password'\n|in quotes
\0342\0200\0234password\0342\0200\0235|in quotes
export SHOAL_SECRET_KEY=password|name of a variable
password # of the shop|comment
END
refused 2 "invalid access key: it ends with a space" "a padded access key" import password 'padded '
for secret in '"pass"word' 'pass#word==' "'password\"" 'p\0303\0244ssword'; do
    expect 0 "a secret may be $secret" import "$secret" padded --replace
done
row=$(shoal 1 kv get s3-system/config key/padded | jq -c '.secret_key = "password "')
expect 0 "a padded secret as release 0.9.0 has stored it" shoal 1 kv put s3-system/config key/padded "$row"
[ "$(shoal 1 key show padded --secret --json | jq .secret_key)" = '"password "' ] || fail "that key is lost"
expect 0 "the remedy" import 'pass word\r\n' padded --replace
expect 0 "blank lines around a secret" import '\n \npass word\n \t\n\n' padded
refused 4 "another secret" "another secret" import 'password' abc
holds "--replace keeps the rules" '.create_buckets and (.rights | length == 1)' import 'password' abc --replace --create-buckets --json
stored_secret abc password
refused 4 "belongs to the key abc" "one access key under two names" import password abc --name other
refused 4 "another access key" "the name of another key" import password app --replace
holds "the swarm's own name" '.name == "key-shoal"' import password shoal --json
holds "an access key that is no name" '.name == "key-a-b-c"' import password a/b+c --json
for access_key in ab a,b 'a b' "$(printf 'ab\303\251')" "$(printf '%0129d' 0)"; do
    refused 2 "an access key has" "an invalid access key" import password "$access_key"
done
for secret in '' 1234567 'two lines\nof text' "$(printf '%0129d' 0)"; do
    refused 2 "a secret key is" "an invalid secret" import "$secret" valid
done
refused 2 "line 1 is not UTF-8" "a secret in another encoding" import '\0377password' valid
refused 2 "standard input" "a secret as an operand" import '' valid password
! grep -q password "$work/stderr" "$work/1.log" || fail "an imported secret was printed"
racers=''
for n in 1 2 3 4 5 6; do
    import password raced --name "racer$n" >/dev/null 2>&1 &
    racers="$racers $!"
done
for racer in $racers; do
    wait "$racer"
done
holds "one of several imports gets an access key" 'map(select(.access_key == "raced")) | length == 1' shoal 1 key ls --json
[ "$(grep -c 'S3 key abc: import' "$work/1.log")" -eq 2 ] || fail "the repeated import has changed the key"

expect 0 "a denial" shoal 1 key deny abc photos/private/
before=$(shoal 1 key show abc --json)
rotated=$(shoal 1 key rotate abc --json)
holds "rotate changes only the secret" "del(.secret_key) == $before and (.secret_key | length == 40)" echo "$rotated"
stored_secret abc "$(echo "$rotated" | jq -r .secret_key)"
grep -q 'S3 key abc: new secret' "$work/1.log" || fail "the rotation has no audit event"
refused 3 "no key named absent" "rotating a missing key" shoal 1 key rotate absent

expect 0 "rm" shoal 1 key rm app
refused 3 "no key named app" "the key is gone" shoal 1 key show app
for key in reader writer; do
    expect 0 "a key for the backup" shoal 1 key new "$key"
done
expect 0 "its rights" shoal 1 key allow reader letters --read
expect 0 "other rights" shoal 1 key allow writer drafts --write
expect 0 "backup" shoal 1 backup "$work/backup"
found 2 --arcs 4
expect 0 "restore" shoal 2 restore "$work/backup"
for key in reader writer; do
    [ "$(shoal 2 key show "$key" --json)" = "$(shoal 1 key show "$key" --json)" ] || fail "the restore changes $key"
done
for event in 'reader: allow read on letters' 'writer: allow write on drafts'; do
    grep -q "S3 key $event$" "$work/2.log" || fail "the audit events of a restore: $(grep ' audit: ' "$work/2.log")"
done
ok "a restore logs each key with its own rights"

expect 0 "a bucket" shoal 1 bucket create hr
expect 0 "a policy" shoal 1 kv put s3-system/config bucket/hr/1/policy '{}'
expect 0 "removing the policy" shoal 1 kv rm s3-system/config bucket/hr/1/policy
expect 0 "removing the bucket" shoal 1 bucket rm hr
expect 0 "removing all keys" shoal 1 kv rm s3-system/config --prefix key/

me="local uid $(id -u)"
for event in "$me: remove S3 key app: failed" "$me: create S3 key app: no rights$" "$me: create S3 key app: .*failed" \
    "$me: change S3 key app: allow read,write on photos$" "$me: change S3 key app: deny write on photos/raw/$" \
    "$me: change S3 key app: allow creating buckets$" "client admin: create S3 key remote: allow creating buckets$" \
    "$me: set the policy of bucket hr$" "$me: remove the policy of bucket hr$" "$me: remove bucket hr$" \
    "$me: change S3 key remote$" "$me: remove S3 key app$" "$me: remove the S3 keys in the rows 'key/...'$"; do
    grep -q " audit: $event" "$work/1.log" || fail "no audit event matches: $event"
done
! grep -q "$(echo "$record" | jq -r .secret_key)" "$work/1.log" || fail "the log has a secret key"
ok "changes of keys leave audit events"
