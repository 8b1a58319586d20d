#!/bin/sh
# sync --watch of a file system: by the changed names of its bucket, and by inotify on a mount that comes and goes.
# shellcheck source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"
(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'

at_end() {
    fusermount3 -uzq "$work/top/disk" 2>/dev/null
}

mount_disk() {
    background mount "$SHOAL" mount -f -d 1 home "$work/top/disk"
    wait_for 30 'the mount' grep -q " $work/top/disk " /proc/mounts
}

unmount_disk() {
    wait_for 60 'an unmount' fusermount3 -uq top/disk
    wait "$(pid_of mount)"
}

found 1 --arcs 4
shoal 1 bucket create home layout=fs >/dev/null || fail 'no bucket'
mkdir -p top/disk
echo beside >top/beside
mount_disk
echo first >top/disk/file
ln top/disk/file top/disk/link

mirror down -d 1 --back out home/
echo second >>top/disk/file
converges 'a write in place reaches both names of a file' top/disk out
chmod 600 top/disk/file
converges 'so does its mode' top/disk out
mkdir top/disk/site top/disk/next
echo old >top/disk/site/page
echo new >top/disk/next/page
touch -r top/beside top/disk/site/page top/disk/next/page
converges 'two directories' top/disk out
signal STOP "$(pid_of down)"
mv top/disk/site top/disk/previous
mv top/disk/next top/disk/site
signal CONT "$(pid_of down)"
converges 'one replaces the other, with equal sizes and times' top/disk out
[ "$(grep -c 'whole tree' down.log)" -eq 1 ] || fail 'a change has cost a whole comparison'
expect 0 'a single copy' shoal 1 sync --folders home/ once/
stop down
mv top/disk/site top/disk/next
mv top/disk/previous top/disk/site
expect 0 'and another after a swap' shoal 1 sync --folders home/ once/
must_be_same 1 once/site/page top/disk/site/page
mirror down -d 1 --back out home/
converges 'a restarted mirror notices that swap' top/disk out
churn top/disk 1
converges 'random changes through a mount arrive' top/disk out
stop down

mirror up -d 1 top copy/
mirror root -d 1 top/disk root/
unmount_disk
logs up 'allow-empty'
echo stray >top/disk/stray
logs up 'no longer mounted'
logs root 'no longer mounted'
must_be_same 1 copy/disk/file out/file
must_be_same 1 root/file out/file
stop root
mount_disk
for name in returned watched; do
    echo "$name" >"top/disk/$name"
    wait_for 90 "the file '$name'" same 1 "copy/disk/$name" "top/disk/$name"
done
ok 'an unmounted disk deletes nothing, and is watched when it returns'
stop up
unmount_disk
