#!/bin/sh
# shoal mount with ACLs, with a login that is limited to a subdirectory, beside S3 and Python, and in a rollback.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
[ "$(id -u)" = 0 ] || skip 'acting as other users needs root'
(: <>/dev/fuse && command -v fusermount3 && command -v setfacl) >/dev/null 2>&1 || skip 'it needs fuse3, acl and /dev/fuse'

at_end() {
    for name in a b; do
        fusermount3 -uzq "$work/$name" 2>/dev/null
    done
}

mount_at() { # NAME COMMAND...
    local name="$1"
    shift
    "$@" -f "$work/$name" 2>>"$name.log" &
    echo $! >"$name.pid"
    pids="$pids $!"
    wait_for 60 "mount $name" grep -q " $work/$name " /proc/mounts
}

unmount() { # NAME
    fusermount3 -u "$work/$1" || fail "$1 cannot be unmounted"
    wait "$(pid_of "$1")" || fail "mount $1 ends with a failure"
}

as_user() { # ID COMMAND...
    local id="$1"
    shift
    setpriv --reuid "$id" --regid "$id" --clear-groups "$@"
}

make_acls() ( # DIRECTORY
    mkdir "$1" && cd "$1" && umask 027 &&
        mkdir shared minimal && touch plain &&
        setfacl -m u:1001:rwx,d:u:1001:rwx,d:g:1002:rx shared && setfacl -m d:o::rwx minimal &&
        mkdir shared/directory && mkfifo shared/fifo && ln -s file shared/link &&
        echo text | tee shared/file shared/masked shared/stripped minimal/file >shared/directory/deep &&
        chmod 604 shared/masked && setfacl -b shared/stripped && setfacl -k shared/directory && touch shared/directory/late
)

describe() ( # DIRECTORY
    cd "$1" && find . -printf '%p %M\n' | sort && find . ! -type l | sort | getfacl -n -
)

same_acls() { # DIRECTORY
    describe "$1" | diff expected - || fail "$1 has other ACLs than the local directory"
}

cd "$work" || exit 1
umask 022
chmod 755 .
mkdir a b
make_acls local || skip 'the local file system has no ACLs'
describe local >expected
swarm 1 --arcs 4
shoal 1 bucket create home layout=fs || fail 'no bucket'
mount_at a "$SHOAL" mount -d "$work/1" home
mount_at b "$SHOAL" mount -d "$work/1" home

make_acls a/made || fail 'ACLs cannot be set'
same_acls b/made
cp -a local a/copied || fail 'cp -a'
same_acls b/copied
rsync -aA b/made/ a/synced || fail 'rsync -A'
same_acls b/synced
expect 0 'an ACL grants access' as_user 1001 cp b/copied/shared/file b/copied/shared/new
expect 1 'it grants none to other users' as_user 1003 cat b/copied/shared/file
setfacl -m u:1001:- a/copied/shared/file
expect 1 'its change holds on another mount at once' as_user 1001 cat b/copied/shared/file
shoal 1 backup "$work/backup" >/dev/null || fail 'no backup'
rm -r a/made/minimal a/made/shared/*
expect 0 'a restore sets ACLs, and inherits none' shoal 1 restore "$work/backup" home/made/
same_acls b/made
setfacl -m u:1004:rw b/made/shared/file b/made/plain
setfacl -m u:1004:rx,d:u:1004:rx b/made b/made/shared
chmod 600 b/made/minimal/file
expect 0 'a restore repairs ACLs and modes' shoal 1 restore --overwrite "$work/backup" home/made/
same_acls b/made

unreadable() { # ID FILE...
    local id="$1" file
    shift
    for file; do
        [ -f "$file" ] || fail "$file is missing"
        ! as_user "$id" cat "$file" 2>/dev/null || fail "user $id reads $file"
    done
}

must() { # ARGUMENT...
    shoal 1 "$@" >/dev/null || fail "shoal $*"
}

converges() { # ARGUMENT...
    must sync "$@"
    shoal 1 sync --dry-run "$@" >planned || fail 'no dry run'
    ! grep . planned || fail "sync $* does not converge"
}

mkdir -p public/below a/closed a/named a/staff
echo text | tee public/pay public/below/file a/staff/pay >a/staff/denied
setfacl -m d:o::- a/closed
setfacl -m d:o::-,d:u:1001:rwx a/named
converges public/ home/public/
for name in closed named; do
    must put public/pay home/$name/put
    must put public/pay home/$name/put
    must cp home/public/pay home/$name/copy
    converges public/ home/$name/up/
    converges --folders home/public/ home/$name/across/
    unreadable 1004 a/$name/put a/$name/copy a/$name/up/pay a/$name/across/pay
done
ok 'a default ACL limits puts and copies'

chown 0:1003 a/staff/pay
chmod 600 a/staff/pay
setfacl -m u:1001:rw a/staff/pay
setfacl -m u:1003:- a/staff/denied
must cp -r home/staff/ home/copy/
converges --folders home/staff/ home/across/
converges --back down/ home/staff/
converges a/staff/ home/up/
must get -r --no-xattrs home/up/ bare
must get home/up/pay single
converges --no-xattrs a/staff/ home/bare/
must put --no-xattrs a/staff/pay home/single
must backup "$work/backup"
must restore --to-folder home/restored/ "$work/backup" home/staff/
for copy in a/copy a/across down a/up bare a/bare "$(dirname "$(find a/restored -name pay)")"; do
    unreadable 1003 "$copy/pay" "$copy/denied"
done
unreadable 1003 single a/single
expect 0 'a put brings its ACL' as_user 1001 cat a/up/pay
converges --folders home/up/ home/second/
setfacl -x u:1001 -m g::r a/up/pay
converges --folders home/up/ home/second/
must cp home/up/pay home/revoked
must get home/up/pay revoked
unreadable 1001 a/revoked revoked a/second/pay
ok 'no copy grants more than its original'

getfacl -n a/staff/pay >before
converges public/ home/staff/
must put public/pay home/staff/pay
getfacl -n a/staff/pay | diff before - || fail 'a put changes an ACL'
chmod 600 public/pay
converges public/ home/named/up/
getfacl a/named/up/pay | grep -q '^group::---' || fail 'sync does not make a file private'

mkdir own a/team
setfacl -m d:g::rwx,d:o::- a/team
echo text | tee own/granted >own/plain
chmod 664 own/plain
setfacl -m u:1002:rw own/granted
converges own/ home/team/
converges own/ home/named/own/
converges own/ home/own/
converges --back back/ home/team/
chmod 600 a/team/granted
converges --back back/ home/team/
chown 1003 own/plain
converges own/ home/team/
[ "$(stat -c '%u %a' a/team/plain)" = '1003 660' ] || fail 'sync ignores an owner below a default ACL'
expect 0 'sync brings an ACL' as_user 1002 cat a/own/granted
setfacl -b own/granted
chmod 640 own/granted own/plain
converges own/ home/team/
converges own/ home/named/own/
converges own/ home/own/
[ "$(stat -c %a a/team/plain)" = 640 ] || fail 'sync ignores a tighter mode below a default ACL'
unreadable 1002 a/own/granted
expect 0 'a revoked ACL gives way to the inherited one' as_user 1001 cat a/named/own/granted

secret=$(shoal 1 key --json new site | jq -r '"\(.access_key):\(.secret_key)"')
shoal 1 key allow site home --read --write >/dev/null || fail 'no S3 key'
"$SHOAL" s3 -d "$work/1" --listen 127.0.0.1:0 >s3.out 2>s3.log &
pids="$pids $!"
wait_for 60 'the gateway' grep -qs ^ready: s3.out
page() { # CURL-OPTION...
    curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$secret" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@" "$(grep -o 'http://[0-9.:]*' s3.out)/home/page.html"
}
setfacl -m d:o::- a
page -X PUT -H "x-amz-copy-source: home/public/pay" >/dev/null || fail "no CopyObject"
unreadable 1004 a/page.html
setfacl -k a
rm a/page.html
printf one >a/page.html
[ "$(page -D headers -w ' %{content_type}')" = 'one text/html' ] || fail 'S3 gives a mounted file no content type'
printf two >a/page.html
for condition in 's/^last-modified/If-Modified-Since/Ip' 's/^etag/If-None-Match/Ip'; do
    [ "$(page -H "$(tr -d '\r' <headers | sed -n "$condition")")" = two ] || fail 'S3 takes new content for unchanged'
done
[ "$(cat b/page.html && page -X PUT -d three && cat b/page.html)" = twothree ] || fail 'S3 recalls no lease'
if [ -z "${SANITIZE:-}" ]; then
    PYTHONPATH=$e2e/../../cli/python SHOAL_LIBRARY=$TOOLS/libshoal.so.0 SHOAL_DATA=$work/1 python3 -B -c '
import pathlib, shoal
with shoal.connect() as client:
    for content in b"four", b"five":
        client.put("home/page.html", content)
        assert pathlib.Path("b/page.html").read_bytes() == content' || fail 'Python recalls no lease'
fi
ok 'S3, Python and mounts see the changes of each other'
unmount b

mkdir -p a/users/alice a/users/bob
random_file large 1200000
cp large a/users/alice/
echo linked >a/users/bob/file
ln a/users/bob/file a/users/alice/link
shoal 1 snapshot create home/ first || fail 'no snapshot'
alice=SHOAL_CREDENTIALS=$(shoal 1 invite --client --prefix home/users/alice/ | "$SHOAL" login --print) || fail 'no login'
for source in home home/users home/users/bob; do
    refused 1 'permission denied' "a limited login cannot mount $source" env "$alice" "$SHOAL" mount $source b
done
refused 1 'directory that exists' 'nor leave its prefix' env "$alice" "$SHOAL" mount home/users/alice/../bob b
refused 3 'directory that exists' 'a file cannot be mounted' shoal 1 mount home/users/bob/file b
refused 1 'admin access' 'a rollback needs admin access' env "$alice" "$SHOAL" snapshot rollback home first
mount_at b env "$alice" "$SHOAL" mount --snapshot first home/users/alice
cmp large b/large || fail 'a limited login cannot read its part of a snapshot'
unmount b
mount_at b env "$alice" "$SHOAL" mount home/users/alice//
[ "$(echo b/*) $(cat b/link)" = 'b/large b/link linked' ] || fail 'the subdirectory has other files'
make_acls b/made || fail 'a limited login cannot write'
same_acls a/users/alice/made
exec 3>>b/link
rm a/users/alice/link
echo more | dd conv=fsync >&3 2>/dev/null && fail 'a file that has left the subdirectory can be written'
exec 3>&-
ok 'a limited login mounts its subdirectory'

echo changed | dd of=b/large conv=notrunc 2>/dev/null
cp b/large changed
rm -r a/made
shoal 1 snapshot create home second || fail 'no snapshot'
exec 3<b/large
expect 0 'a rollback succeeds under open mounts' shoal 1 snapshot rollback home first
cmp large - <&3 || fail 'an open file keeps its later content'
exec 3<&-
[ "$(echo b/*) $(cat b/link)" = 'b/large b/link linked' ] || fail 'the names are not rolled back'
same_acls a/made
expect 0 'a later snapshot stays' shoal 1 snapshot rollback home second
cmp changed b/large || fail 'the later content does not return'
refused 3 'no such snapshot' 'a missing snapshot' shoal 1 snapshot rollback home third
for verb in create 'roll back to'; do
    wait_for 60 "the audit of '$verb'" grep -q "$verb snapshot first of bucket home" "$work/1.log"
done

mv a/users/alice a/users/former
LC_ALL=C stat b/large 2>&1 | grep -q 'Stale file handle' || fail 'a subdirectory that is renamed is not stale'
echo first | shoal 1 put - home/users/alice/first || fail 'no put'
[ "$(ls b)" = first ] || fail 'the mount does not find the new directory of its path'
must rm home/users/alice/first
echo second | shoal 1 put - home/users/alice/second || fail 'no put'
[ "$(cat b/second)" = second ] || fail 'the mount stays stale after its directory has vanished with its last key'
rm -r a/users/alice
mkdir a/users/alice
echo third >b/third
[ "$(ls a/users/alice)" = third ] || fail 'the mount stays in a removed directory'
ok 'a subdirectory mount follows its path'

yes | head -c $((64 << 20)) | must put - home/repetitive
must snapshot create home third
must set 1 capacity=64MiB
has_less_space() { shoal 1 status --json | jq -e ".members[0].usable < $((64 << 20))" >/dev/null; }
wait_for 60 'the capacity holds' has_less_space
refused 1 'may need' 'a rollback that may fill the disk does not start' shoal 1 snapshot rollback home third
expect 0 'unless it is forced' shoal 1 snapshot rollback --force home third
unmount a
unmount b
