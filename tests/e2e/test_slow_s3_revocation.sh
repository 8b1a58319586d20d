#!/bin/sh
# The keys, grants and public files of the previous release through a rolling upgrade and a restore, and the end of declared keys.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015 # fail exits
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
command -v curl >/dev/null || skip "curl is not installed"
need_previous
cd "$work" || exit 1

export SHOAL_S3_LISTEN=127.0.0.1:0 SHOAL_WEB_LISTEN=off SHOAL_PROBE_LISTEN=off SHOAL_ARCS=4 SHOAL_S3_THREADS=1
host=127.$((128 + $$ / 65536 % 64)).$(($$ / 256 % 256)).$(($$ % 256)) # apart from the addresses of other tests
admin=admin:admin-secret

serve() { # PROGRAM N [VARIABLE=VALUE...]: starts or restarts the node
    local program=$1 n=$2
    shift 2
    ! running "$(cat "$n.pid" 2>/dev/null)" 2>/dev/null || stop_node "$n"
    : >"$n.out"
    env SHOAL_DATA="$work/$n" SHOAL_LISTEN="$host:1746$n" SHOAL_ACCESS_KEY=admin SHOAL_SECRET_KEY=admin-secret "$@" \
        "$program" serve </dev/null >>"$n.out" 2>>"$n.log" &
    echo $! >"$n.pid"
    pids="$pids $!"
    wait_for 120 "serve $n is ready" grep -q '^serving:' "$n.out"
}

gets() { # STATUS N CREDENTIALS PATH [CURL-ARGUMENT...]: empty credentials are anonymous
    local wanted=$1 url user=$3
    url=$(sed -n 's/^ready: S3 gateway at //p' "$2.out")$4
    shift 4
    [ -z "$user" ] || set -- --aws-sigv4 aws:amz:us-east-1:s3 --user "$user" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
    [ "$(curl -s --noproxy '*' --max-time 60 -o body -w '%{http_code}' "$@" "$url")" = "$wanted" ]
}

check() { # WHAT STATUS N CREDENTIALS PATH [CURL-ARGUMENT...]
    local what=$1
    shift
    wait_for 60 "$what" gets "$@"
    ok "$what"
}

new_key() { # PROGRAM N NAME: prints its credentials
    "$1" key -d "$work/$2" new --create-buckets --json "$3" | jq -r '"\(.access_key):\(.secret_key)"'
}

publish() { # N CREDENTIALS BUCKET
    gets 200 "$1" "$2" "/$3" -X PUT && gets 200 "$1" "$2" "/$3/k" -T text -H 'x-amz-acl: public-read' ||
        fail "storing in $3: $(cat body)"
}

# --- the previous release ---

echo text >text
wiki='wiki wiki-secret wiki' shop='shop shop-secret wiki:read'
serve "$old" 1 SHOAL_KEYS='forgotten forgotten-secret wiki'
for n in 2 3; do
    serve "$old" $n SHOAL_JOIN="$("$old" invite -d 1)" SHOAL_KEYS="$(printf '%s\n%s' "$wiki" "$shop")"
done
serve "$old" 1 SHOAL_KEYS="$wiki"
"$old" set -d 1 swarm replicas=3 >/dev/null || fail "the number of replicas"
await_healthy 1 3
gets 200 1 wiki:wiki-secret /wiki/k -T text || fail "the declared key: $(cat body)"
publish 1 "$admin" site
alice=$(new_key "$old" 1 alice) reader=$(new_key "$old" 1 reader) bob=$(new_key "$old" 1 bob)
gets 200 1 "$alice" /hers -X PUT && gets 200 1 "$alice" /hers/k -T text && gets 200 1 "$bob" /his -X PUT &&
    gets 200 1 "$bob" /his/k -T text && gets 200 1 "$admin" /deleted -X PUT || fail "the buckets: $(cat body)"
echo '{"Statement": {"Effect": "Allow", "Principal": {"AWS": "carol"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::his/*"}}' >policy
new_key "$old" 1 carol >/dev/null
gets 204 1 "$bob" '/his?policy=' -T policy || fail "the policy: $(cat body)"
for command in 'key allow reader deleted' 'key allow reader his' 'bucket rm deleted' 'key rm alice' 'key rm carol' 'backup saved'; do
    # shellcheck disable=SC2086 # a command with its arguments
    expect 0 "$command" "$old" -d 1 $command
done

# --- amid the upgrade ---

expect 0 "a new command creates a bucket before any gateway is upgraded" shoal 1 bucket create early
cp "$work/stderr" conversion
serve "$new" 1 SHOAL_KEYS="$(printf '%s\n%s' "$wiki" "$shop")"
serve "$new" 1 SHOAL_KEYS="$wiki"
grep -q 'key reader its rights on buckets that do not exist: deleted' conversion || fail "the upgrade does not name the stale grant"
alice=$(new_key "$new" 1 alice) carol=$(new_key "$new" 1 carol) dave=$(new_key "$new" 1 dave)
publish 1 "$dave" deleted
for n in 1 2; do
    check "gateway $n serves an old public file" 200 $n '' /site/k
    check "gateway $n serves an old owner" 200 $n "$bob" /his/k
    check "gateway $n serves an old grant" 200 $n "$reader" /his/k
    check "gateway $n serves a new key" 200 $n "$dave" /deleted/k
    check "gateway $n serves a key that only old members declare" 200 $n shop:shop-secret /wiki/k
    gets 403 $n "$alice" /hers/k && gets 403 $n "$carol" /his/k || fail "gateway $n passes on the rights of a removed key"
done
gets 403 1 "$reader" /deleted/k || fail "an old grant reaches the next bucket"
gets 200 1 "$admin" /early/k -T text -H 'x-amz-acl: public-read' || fail "storing in early: $(cat body)"
gets 403 1 '' /deleted/k && gets 403 1 '' /early/k || fail "a new bucket obeys a public ACL"
expect 0 "public=no" shoal 1 bucket set deleted public=no
check "public=no also binds an old gateway" 403 2 '' /deleted/k
expect 0 "an old command removes a key" "$old" key -d 2 rm bob
gets 403 1 "$(new_key "$new" 1 bob)" /his/k || fail "its name passes on its bucket"
! grep adopted 1.log || fail "a key is adopted before all members are upgraded"
expect 0 "a backup before the finalization" shoal 1 backup mixed
expect 0 "the previous release can still use it" "$old" backup --verify mixed

# --- after it ---

for n in 2 3; do
    serve "$new" $n SHOAL_KEYS="$(printf '%s\n%s' "$wiki" "$shop")"
done
wait_for 60 "the upgrade names the undeclared key" grep -q 'adopted the key forgotten' 1.log 2.log 3.log
[ "$(cat 1.log 2.log 3.log | grep -c 'adopted the key')" -eq 1 ] || fail "a declared key is adopted"
check "an adopted key works" 200 1 forgotten:forgotten-secret /wiki/k
expect 0 "the remedy" shoal 1 key rm forgotten
shoal 1 key review | grep 'PUBLIC ACL' >found
[ "$(wc -l <found)" -eq 1 ] && grep -q site/k found || fail "the review lists other files than the public one: $(cat found)"
check "an old public file stays public" 200 3 '' /site/k
await_protocol "$newest_protocol" 1
expect 0 "a backup after it" shoal 1 backup mixed
refused 1 'format 6' "the previous release would publish its files" "$old" backup --verify mixed

# --- declared keys ---

expect 0 "a denial" shoal 1 key deny shop wiki/private
serve "$new" 2 SHOAL_KEYS="$wiki"
stop_node 3
serve "$new" 2 SHOAL_KEYS="$wiki"
gets 200 2 shop:shop-secret /wiki/k || fail "a member that is off does not declare its key"
serve "$new" 3 SHOAL_KEYS="$wiki"
check "a key ends with its last declaration" 403 1 shop:shop-secret /wiki/k
serve "$new" 3 SHOAL_KEYS="$(printf '%s\n%s' "$wiki" "$shop")" SHOAL_BUCKETS='open public=yes'
check "it returns when it is declared again" 200 1 shop:shop-secret /wiki/k
gets 403 1 shop:shop-secret /wiki/private || fail "it has lost its denial"
gets 200 1 "$admin" /open/k -T text && gets 200 1 '' /open/k || fail "the declared bucket is not public"

for n in 1 2 3; do # Node 3 keeps the old secret.
    [ $n -eq 3 ] || serve "$new" $n SHOAL_KEYS='wiki second-secret wiki'
    check "a rolling change of the secret, step $n" 200 $n wiki:second-secret /wiki/k
done
gets 403 3 wiki:wiki-secret /wiki/k || fail "the old secret still works"

stop_node 3
expect 0 "the removal of a member" shoal 1 remove --force 3
check "a removed member declares no key" 403 1 shop:shop-secret /wiki/k
check "nor a public bucket" 403 1 '' /open/k
gets 200 1 wiki:second-secret /wiki/k || fail "the key of the other members has ended"
stop_node 2
stop_node 1

# --- one node, with a backup of the previous release ---

serve "$new" 4 SHOAL_KEYS="$wiki"
expect 0 "the removal of a declared bucket" shoal 4 bucket rm wiki
serve "$new" 4 SHOAL_KEYS="$wiki"
check "a start creates it again, with its rights" 200 4 wiki:wiki-secret /wiki/other -T text
bob=$(new_key "$new" 4 bob)
publish 4 "$bob" second
run shoal 4 restore --merge saved
check "a namesake of a saved key keeps its own bucket" 200 4 "$bob" /second/k
check "a merged public file stays public" 200 4 '' /site/k
gets 403 4 "$(new_key "$new" 4 reader)" /his/k && gets 403 4 "$bob" /his/k &&
    gets 403 4 "$(new_key "$new" 4 alice)" /hers/k || fail "a new key owns a merged bucket"
serve "$new" 4 SHOAL_ACCESS_KEY=root
gets 403 4 "$admin" /site/k && gets 403 4 wiki:wiki-secret /wiki/other || fail "an undeclared key still works"
check "a new main key" 200 4 root:admin-secret /wiki/other
serve "$new" 4 SHOAL_ACCESS_KEY= SHOAL_SECRET_KEY=
gets 403 4 root:admin-secret /wiki/other || fail "a start without any key ends none"
stop_node 4

serve "$new" 5 SHOAL_ACCESS_KEY= SHOAL_SECRET_KEY=
expect 0 "a restore" shoal 5 restore saved
check "a restored public file stays public" 200 5 '' /site/k
serve "$new" 5 SHOAL_ACCESS_KEY= SHOAL_SECRET_KEY=
check "a restored key works without its declaration" 200 5 wiki:wiki-secret /wiki/k
gets 403 5 "$(new_key "$new" 5 alice)" /hers/k || fail "a new key owns a restored bucket"
stop_node 5
