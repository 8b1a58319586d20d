#!/bin/sh
# The settings public= and expire= when nobody watches: in scripts, at a restart of serve, and through a backup.
# tests/s3/test_bucket_rules.py compares them with the rules of S3 clients.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1
export SHOAL_DATA="$work/1" XDG_CONFIG_HOME="$work/config"
export SHOAL_LISTEN=127.0.0.1:0 SHOAL_S3_LISTEN=127.0.0.1:0 SHOAL_WEB_LISTEN=off SHOAL_PROBE_LISTEN=off SHOAL_ARCS=4

serve() { # BUCKETS [OPTION...]
    : >1.out
    "$SHOAL" serve --buckets "$@" </dev/null >>1.out 2>1.log &
    echo $! >1.pid
    pids="$pids $!"
    wait_for 60 "serve is ready" grep -q '^serving:' 1.out
}

has() { # BUCKET [PUBLIC,DAYS]
    found=$("$SHOAL" bucket stat --json "$1" | jq -c '[.public, .expire_days]')
    [ "$found" = "$2" ] || fail "bucket $1 has $found instead of $2"
}

printed() { # PATTERN
    grep -q "$1" "$work/stdout" "$work/stderr" || fail "no '$1' in: $(cat "$work/stdout" "$work/stderr")"
}

for list in public=yes 'photos size=1GB' 'photos expire=7' 'photos expire=7d expire=1d'; do
    expect 2 "the list '$list'" "$SHOAL" serve --buckets "$list"
done
serve 'site public=yes, logs expire=1w plain'
has site '[true,0]'
has logs '[false,7]'
has plain '[false,0]'
ok "serve gives new buckets their settings"

for setting in public=maybe public= expire=7 expire=12h expire=0d expire=1m expire=101y expire=yes; do
    expect 2 "$setting" "$SHOAL" bucket set plain "$setting"
done
expect 0 "an empty bucket" "$SHOAL" bucket set plain 'expire=48 hours' public=ON
has plain '[true,2]'
expect 0 "turning both off" "$SHOAL" bucket set plain expire=off public=false
has plain '[false,0]'
expect 2 "an encrypted bucket" "$SHOAL" bucket create sealed --encrypt expire=1d
ok "values are read as people type them"

for bucket in logs plain filled; do
    echo text | "$SHOAL" put - "$bucket/file" || fail "put"
done
for bucket in logs plain filled; do
    expect 1 "an unconfirmed expiry" "$SHOAL" bucket set "$bucket" expire=3d files=5
    printed 'already due: 0 of 1 file'
    [ "$("$SHOAL" bucket stat --json "$bucket" | jq .files_max)" = 0 ] || fail "a refused command has changed $bucket"
done
has logs '[false,7]'
has plain '[false,0]'
expect 0 "the same period" "$SHOAL" bucket set logs expire=7d
expect 0 "a longer period" "$SHOAL" bucket set logs expire=30d
expect 0 "a confirmed expiry" "$SHOAL" bucket set logs expire=3d --yes
printed 'already due'
! grep -q 'no S3 gateway' "$work/stderr" || fail "a false warning: $(cat "$work/stderr")"
has logs '[false,3]'
ok "a new or shorter period needs a confirmation"

expect 0 "closing a declared bucket" "$SHOAL" bucket set site public=no
for bucket in begun used; do # as a start leaves them if it dies before it writes their rules
    "$SHOAL" kv put s3-system/config "declared/ bucket/$bucket" '' >/dev/null || fail "kv put"
    "$SHOAL" bucket create "$bucket" || fail "bucket create"
done
echo text | "$SHOAL" put - used/file || fail "put"
"$SHOAL" bucket create closed || fail "bucket create"
stop_node 1
serve 'site public=yes, logs expire=1d, filled public=yes, begun public=yes expire=2d, used public=yes, closed public=yes' \
    --s3-listen off
has begun '[true,2]'
has used '[false,0]'
has closed '[false,0]'
! "$SHOAL" kv ls s3-system/config | grep 'declared/ bucket/' || fail "a bucket is still marked as unfinished"
has site '[false,0]'
has logs '[false,3]'
has filled '[false,0]'
grep -q 'only while an S3 gateway runs' 1.log || fail "serve does not report that its gateway is off"
remedy=$(sed -n "s/.*run 'shoal \(bucket set site .*\)'/\1/p" 1.log)
# shellcheck disable=SC2086 # the words of a command
expect 0 "the remedy of serve" "$SHOAL" $remedy
has site '[true,0]'
ok "a restart of serve finishes an empty new bucket, and changes no other"

is_stalled() {
    "$SHOAL" bucket stat logs | grep -q '^stalled '
}
wait_for 60 "stat reports the missing gateway" is_stalled
expect 0 "an expiry without a gateway" "$SHOAL" bucket set site expire=1y
printed 'no S3 gateway'
ok "a missing gateway is reported"

for name in overdue/old/a overdue/old/b overdue/new; do
    echo "$name" | "$SHOAL" put - "$name" >/dev/null || fail "storing $name"
done
version=$(stat_json 1 overdue/old/a .version)
expect 0 "a removal" "$SHOAL" rm -r overdue/
rule='<Status>Enabled</Status><Filter><Prefix>old/a</Prefix></Filter><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>'
"$SHOAL" kv put s3-system/config bucket/overdue/0/lifecycle \
    "<LifecycleConfiguration><Rule><ID>r</ID>$rule</Rule></LifecycleConfiguration>" >/dev/null || fail "setting a rule"
refused 1 'delete it again' "the undo of an expired version" "$SHOAL" undo --version "$version" overdue/old/a
refused 1 'delete it again' "the same beside another file" "$SHOAL" undo overdue/old/a overdue/new
refused 1 'delete it again' "the same in a folder" "$SHOAL" undo -r overdue/old/
[ "$("$SHOAL" ls -r overdue/ | xargs)" = 'overdue/new overdue/old/b' ] || fail "restored: $("$SHOAL" ls -r overdue/)"
"$SHOAL" kv rm s3-system/config bucket/overdue/0/lifecycle >/dev/null || fail "removing the rule"
expect 0 "the undo without the rule" "$SHOAL" undo overdue/old/a

"$SHOAL" invite --client --name writer | "$SHOAL" login --as writer >/dev/null 2>&1 || fail "login"
expect 0 "stat without admin access" "$SHOAL" bucket -s writer stat site
printed '^unknown .*need admin access'
expect 1 "a change without admin access" "$SHOAL" bucket -s writer set plain public=yes
has plain '[false,0]'
ok "only an admin sees and changes the rules"

expect 0 "a backup" "$SHOAL" backup saved
expect 0 "removing a bucket" "$SHOAL" bucket rm site
! "$SHOAL" kv ls s3-system/config | grep -q ^bucket/site/ || fail "a removed bucket has left its rules"
stop_node 1
export SHOAL_DATA="$work/second"
serve ''
expect 0 "a restore" "$SHOAL" restore saved
has site '[true,365]'
has logs '[false,3]'
expect 0 "changing restored settings" "$SHOAL" bucket set site public=no expire=never
has site '[false,0]'
ok "a backup keeps both settings"
