#!/bin/sh
# shoal key, and that only admins can reach the keys.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config"

holds() { # WHAT FILTER COMMAND...
    local what=$1 filter=$2
    shift 2
    "$@" | jq -e "$filter" >/dev/null || fail "$what: $("$@")"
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

expect 0 "rm" shoal 1 key rm app
refused 3 "no key named app" "the key is gone" shoal 1 key show app
