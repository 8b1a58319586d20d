#!/bin/sh
# The ways to mount: fstab with a late node, a stale mount point, a login, a user without root, and an ordinary bucket.
# It also checks the mount's metrics.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

(: <>/dev/fuse) 2>/dev/null || skip '/dev/fuse cannot be opened'
command -v fusermount3 >/dev/null || skip 'fuse3 is not installed'
METRICS=127.0.0.1:3902
NOBODY=65534
m=$work/m

daemons() { # prints the processes that have this test's own device open
    local device fd
    device=$(stat -c %d:%i "$work/own/fuse" 2>/dev/null) || return 0
    find /proc/[0-9]*/fd -lname /dev/fuse 2>/dev/null | while read -r fd; do
        [ "$(stat -L -c %d:%i "$fd" 2>/dev/null)" != "$device" ] || echo "$fd"
    done | cut -d / -f 3 | sort -u
}

no_daemons() {
    [ -z "$(daemons)" ]
}

at_end() {
    daemons | xargs -r kill -KILL
    umount -l "$m" "$work/own" 2>/dev/null
}

unmount() {
    umount "$m" || fail "umount"
    wait_for 20 "the mount's process ends" no_daemons
}

holds() { # PATH TEXT
    [ "$(cat "$m/$1")" = "$2" ] || fail "$1 does not hold '$2'"
}

store() { # KEY TEXT
    echo "$2" | shoal 1 put - "flat/$1" >/dev/null || fail "put $1"
}

metric() { # SAMPLE
    curl -sf --noproxy '*' "http://$METRICS/_shoal/metrics" | awk -v name="shoal_mount_$1" '$1 == name {print $2}'
}

as_nobody() {
    setpriv --reuid $NOBODY --regid $NOBODY --clear-groups env SHOAL_CREDENTIALS="$(cat "$work/credentials")" "$@"
}

# The device, the helper and the notes of mount(8) exist only in this mount namespace.
mkdir "$m" "$work/own"
chmod 755 "$work"
mount -t tmpfs -o dev,mode=755 own "$work/own" || skip 'cannot mount a tmpfs'
mknod -m 666 "$work/own/fuse" c 10 229 || skip 'cannot make a device'
mkdir "$work/own/bin"
cp "$SHOAL" "$e2e/../../cli/packaging/mount.shoal" "$work/own/bin" || fail "cp"
mount -t tmpfs notes /run || fail "cannot mount over /run"
mount --bind "$work/own/fuse" /dev/fuse || fail "cannot mount over /dev/fuse"
mount -t overlay -o "lowerdir=$work/own/bin:/sbin/" helper /sbin/ || skip 'cannot mount an overlay'
export PATH="$work/own/bin:$PATH" HOME="$work" XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1

swarm 3 --arcs 4
shoal 1 bucket create home layout=fs >/dev/null || fail "bucket create"
shoal 1 invite --client | "$SHOAL" login --print >credentials || fail "login"

# --- fstab ------------------------------------------------------------------------------------------------------------

echo "shoal:home $m shoal data=1,metrics-listen=$METRICS,defaults,_netdev,nofail,noexec,relatime,x-systemd.after=shoal.service" >fstab
kill_nodes 1 2 3
mount -T fstab -a 2>late.log &
late=$! pids="$pids $!"
wait_for 20 "mount waits for its node" grep -q 'waiting for a node' late.log
start 1
launch 2
launch 3
wait_for 60 "mount ends" gone $late
wait $late || fail "mount -a fails with a late node"
await 2 3
expect 0 "fstab mounts a bucket whose node starts late" mount -T fstab -a
[ "$(grep -c "^shoal:home $m fuse.shoal rw,.*noexec" /proc/mounts)" -eq 1 ] || fail "$(grep "$m" /proc/mounts)"

echo hello >"$m/file"
holds file hello
[ ! -e "$m/missing" ] || fail "a missing file exists"
[ "$(metric written_bytes_total) $(metric read_bytes_total) $(metric buffered_bytes)" = '6 6 0' ] || fail "wrong bytes"
[ "$(metric 'calls_total{call="write"}') $(metric 'call_duration_seconds_count{call="create"}')" = '1 1' ] || fail "wrong calls"
[ "$(metric 'errors_total{call="lookup",error="enoent"}')" -ge 1 ] || fail "no errors are counted"
# Each close commits, so the writer must start no process.
python3 -c 'import os, sys, urllib.request
os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), bytes(5000))
print(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(sys.argv[2]).read().decode())' \
    "$m/open" "http://$METRICS/_shoal/metrics" | grep -qE '^shoal_mount_buffered_bytes [0-9]{4}' || fail "no buffered bytes"
ok "the mount has metrics"

kill_nodes 1
start 1
expect 0 "the mount finds a relative data directory again after its node has restarted" timeout 60 cp fstab "$m"

daemons | xargs kill -KILL
wait_for 20 "the mount's process ends" no_daemons
expect 0 "a stale mount point is cleared" mount -T fstab "$m"
holds file hello
unmount
! grep -q " $m " /proc/mounts || fail "the stale mount remains"

shoal 1 snapshot create home first || fail "snapshot create"
expect 0 "the helper mounts a snapshot" mount -t shoal -o "data=$work/2,snapshot=first" shoal:home "$m"
expect 1 "a snapshot is read-only" touch "$m/file"
unmount
expect 1 "the helper refuses an unknown option" mount -t shoal -o "data=$work/2,nonsense" shoal:home "$m"
expect 1 "the helper refuses a source without its prefix" mount -t shoal -o "data=$work/2" home "$m"
refused 3 'no bucket nothing' "a missing bucket" shoal 1 mount nothing "$m"

shoal 1 invite --client --name alice --allow read | "$SHOAL" login --print >reader || fail "login"
expect 0 "a login with read access mounts" env SHOAL_CREDENTIALS="$(cat reader)" "$SHOAL" mount home "$m"
grep -q " $m fuse.shoal ro," /proc/mounts || fail "its mount is not read-only"
holds file hello
unmount

shoal 1 invite --client --name bob --write-prefix home/ | "$SHOAL" login --print >editor || fail "login"
expect 0 "a reader with a write prefix mounts" env SHOAL_CREDENTIALS="$(cat editor)" "$SHOAL" mount home "$m"
expect 0 "it can write" cp fstab "$m/edited"
unmount

# --- a user without root, with a login --------------------------------------------------------------------------------

chown $NOBODY "$m"
expect 0 "a user mounts with a login" as_nobody shoal mount home "$m"
daemons | xargs kill -KILL
wait_for 20 "the mount's process ends" no_daemons
expect 0 "the user clears a stale mount point" as_nobody shoal mount home "$m"
used=$(ss -HOtnp state established | grep "pid=$(daemons)," | awk '{sub(/.*:/, "", $4); print $4; exit}')
victim=$(basename "$(grep -lx "$used" ./*.port)" .port)
kill_nodes "$victim"
expect 0 "the mount continues on another node" as_nobody timeout 60 sh -c "cp $m/file $m/mine && grep -q hello $m/mine"
expect 0 "the user unmounts" as_nobody fusermount3 -u "$m"
! grep -q " $m " /proc/mounts || fail "the stale mount remains"
start "$victim"

# --- an ordinary bucket -----------------------------------------------------------------------------------------------

# The first page of many/ ends between the file 254 and the folder that hides it.
mkdir -p tree/empty tree/many/254
for i in $(seq -w 0 253) 254.a 254.b 254/in 255; do echo "$i" >"tree/many/$i"; done
random_file tree/large 2500000
chmod 4750 tree/large
ln -s many/255 tree/link
: >tree/nothing
shoal 1 put -r tree flat/tree/ >/dev/null || fail "put -r"
long=$(printf %0300d 0)
for key in tree/many/254 a a.txt a/b odd//x odd/../x odd/. "odd/$long" "odd/$long/x" odd/ok; do store "$key" "$key"; done
expect 0 "an ordinary bucket mounts" shoal 1 mount flat "$m"
grep -q 'read-only.*layout=fs' "$work/stderr" || fail "the mount does not say how to get a writable copy"
cmp -i 1200000 -n 4000 tree/large "$m/tree/large" || fail "a part of a file differs"
diff -r --no-dereference tree "$m/tree" || fail "the mounted tree differs"
[ "$(find "$m/tree/many" -mindepth 1 -maxdepth 1 | wc -l)" -eq 258 ] || fail "a name is listed twice"
[ "$(stat -c '%a %y' "$m/tree/large")" = "750 $(stat -c %y tree/large)" ] || fail "wrong attributes"
listed=$(cd "$m" && find . -path ./tree -prune -o -print | sort | xargs)
[ "$listed" = '. ./a ./a.txt ./a/b ./odd ./odd/ok' ] || fail "odd keys are listed as: $listed"
[ "$(df --output=iused "$m" | tail -n 1)" -gt 260 ] || fail "df counts no files"
expect 1 "it refuses a write" touch "$m/new"

exec 3<"$m/a/b"
store a/b replaced
holds a/b replaced
[ "$(cat <&3)" = a/b ] || fail "an open file does not keep its version"
exec 3<&-
shoal 1 rm flat/a/b >/dev/null || fail "rm"
expect 1 "an open sees a replacement or a removal at once" cat "$m/a/b"
kill_nodes 1
cat "$m/a.txt" >waited &
reader=$! pids="$pids $!"
start 1
wait $reader
[ "$(cat waited)" = a.txt ] || fail "a read does not wait for the node"
unmount

# --- without libfuse --------------------------------------------------------------------------------------------------

for library in $(ldconfig -p | awk '/libfuse3\.so\./ {print $NF}'); do
    mount --bind /dev/null "$library" || fail "cannot hide $library"
done
expect 0 "other commands run without libfuse" shoal 1 snapshot ls home
refused 1 'install the package fuse3' "mount without libfuse" shoal 1 mount home "$m"
