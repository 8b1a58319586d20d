#!/bin/sh
# A restore as root gives back owners, extended attributes, hard links, holes and any name. rsync is the judge.
. "$(dirname "$0")/lib.sh"

cd "$work" || exit 1
: >probe
if [ "$(id -u)" -ne 0 ] || ! command -v rsync >/dev/null || ! chown 1:1 probe || ! setfattr -n trusted.a probe ||
    ! setfacl -m u:1:r probe; then
    skip 'needs root, rsync, attr, acl and a file system with extended attributes'
fi
found 1 --arcs 16
export SHOAL_DATA="$work/1"

s() {
    "$SHOAL" "$@" >said 2>&1 || fail "shoal $*: $(cat said)"
}
says() {
    grep -qF -- "$1" said || fail "expected '$1' in: $(cat said)"
}
same() { # DIRECTORY
    rsync -aHAXn --delete --checksum --itemize-changes src/ "$1/" >differences 2>&1 || fail "rsync: $(cat differences)"
    [ ! -s differences ] || fail "$1 differs: $(cat differences)"
}

mkdir -p src/shared/deep "src/$(printf 'K\366ln')"
for name in private tool shared/deep/linked "$(printf 'K\366ln/a\nb')" "$(printf '%0255d' 0)" \
    "$(printf '%0255d' 0 | tr 0 '\366')"; do
    echo "$name" >"src/$name"
done
ln src/shared/deep/linked src/link1 && ln src/link1 src/shared/link2
ln -s private src/symlink
truncate -s 64M src/sparse && echo data | dd of=src/sparse bs=4096 seek=1000 conv=notrunc 2>/dev/null
chown -h 1234:5678 src src/private src/symlink src/shared src/link1 src/tool
chmod 600 src/private && chmod 2770 src/shared && chmod 2755 src/tool
setfattr -n user.note -v 0x00ff0a src/private src/shared src/link1
setfattr -h -n trusted.note -v x src/symlink
setfacl -m u:42:r src/private && setfacl -d -m g:43:rx src/shared

s put -r src b/src/
s get -r b/src/ back
same back
[ "$(stat -c %b back/sparse)" -le 64 ] || fail "holes are filled"
mkdir mountpoint
s sync --back mountpoint b/src/
same mountpoint
s sync src b/src/
says "0 stored"
s sync --back --delete back b/src/
says "0 fetched"
ok "rsync finds no difference, and a second run does nothing"

chown 99 src/private && setfattr -x user.note src/link1 src/shared && ln src/sparse src/shared/sparse
cp -a src/link1 src/shared/copy && mv src/shared/copy src/shared/link2
s sync src b/src/
touch -r src back
s sync --back --delete back b/src/
touch -r src back # an existing root keeps its own metadata
same back
[ "$(stat -c %h back/link1)" -eq 2 ] || fail "a hard link that was broken in the source stays"
s cp -r b/src/ b/both/1/
s cp -r b/src/ b/both/2/
s get -r b/both/ both
[ "$(stat -c %h both/1/link1)" -eq 2 ] || fail "copies of a tree are linked to each other"
ok "changes of metadata alone are synchronized"

s get b/src/sparse single
[ "$(stat -c %b single)" -le 64 ] || fail "get fills holes"
cmp -s single src/sparse || fail "a sparse file differs"
chown 77:77 single
s get b/src/private single
[ "$(stat -c %u:%g single)" = 77:77 ] || fail "get takes a file from its owner"
echo piped | "$SHOAL" put - b/ownerless/single
s get -r b/ownerless/ .
[ "$(stat -c %u:%g single)" = 77:77 ] || fail "get -r takes a file from its owner"
ok "a replaced file stays with its owner"

mkdir risky && echo x >risky/shell && chmod 4755 risky/shell
s put -r risky b/risky/
s get -r b/risky/ cautious
says "--setuid"
s get -r --setuid b/risky/ trusting
[ "$(stat -c %a cautious/shell trusting/shell | xargs)" = "755 4755" ] || fail "set-user-ID needs --setuid"
ok "set-user-ID is restored only on request"

setfattr -n user.large -v "$(printf 'x%03000d' 0)" risky/shell
setfattr -n user.large -v "$(printf 'x%03000d' 0)" risky
for attempt in first second; do
    expect 0 "a large xattr does not fail the $attempt run" "$SHOAL" sync risky b/large/risky/
    grep -q 'risky/shell: some extended attributes are left out' "$work/stderr" || fail "it is not reported"
done
mkdir around
cp -a risky around/
s get -r b/large/ around
getfattr -n user.large around/risky >/dev/null || fail "a restore removes the xattr that was left out"
s sync --no-xattrs risky b/large/

# Without its capabilities, root is bound by modes like any other owner.
try_unprivileged() {
    setpriv --bounding-set=-all --inh-caps=-all "$SHOAL" "$@" >said 2>&1
}
unprivileged() {
    try_unprivileged "$@" || fail "shoal $*: $(cat said)"
}
mkdir -p locked/dir && echo 1 >locked/dir/file && setfattr -n user.note -v x locked/dir locked/dir/file
chmod 444 locked/dir/file && chmod 555 locked/dir
s put -r locked b/locked/
for attempt in first second; do
    unprivileged get -r b/locked/ locked.back
    unprivileged get b/locked/dir/file locked.file
    unprivileged get --resume b/locked/dir/file locked.file
done
[ "$(stat -c %a locked.back/dir locked.file | xargs)" = "555 444" ] || fail "a read-only mode is lost"
ok "read-only files and directories with extended attributes can be restored again"

head -c 100000 /dev/urandom >secret && chmod 400 secret
s put secret b/secret
! (trap '' XFSZ && ulimit -f 8 && try_unprivileged get --resume b/secret locked.file) || fail "no write failed"
says 'File too large'
[ "$(stat -c %a locked.file.*.shoal-part)" = 600 ] || fail "a partial download is not private and writable"
unprivileged get --resume b/secret locked.file
cmp -s secret locked.file || fail "a resumed download differs"
ok "a download that replaces a read-only file can be resumed"

at_end() {
    umount "$work/src/mounted" 2>/dev/null
}
mkdir src/mounted
if mount -t tmpfs none src/mounted 2>/dev/null; then
    echo x >src/mounted/stored
    s sync src b/src/
    mv src/mounted/stored src/mounted/other
    s sync -x --delete src b/src/
    s sync -x --back --delete src b/src/
    [ "$("$SHOAL" ls -r b/src/mounted/ | xargs) $(ls src/mounted)" = "b/src/mounted/ b/src/mounted/stored other" ] ||
        fail "--one-file-system crosses a mount point"
    ok "--one-file-system neither transfers nor deletes below a mount point"
fi
