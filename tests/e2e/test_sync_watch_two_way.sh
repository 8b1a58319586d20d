#!/bin/sh
# Watchers of a two-way sync, through logins with a prefix: offline edits, large files, holds and a rollback.
# Then other writers, and full disks.
# shellcheck shell=dash source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"

folder=docs/family/

at_end() {
    fusermount3 -uzq "$work/mounted"
    umount "$work/b" "$work/small"
} 2>/dev/null

watcher() { # NAME [OPTION...]
    local name="$1"
    shift
    background "$name" "$SHOAL" sync -s "$name" --two-way --watch "$@" "$name" "$folder"
}

are_same() {
    diff -rq --no-dereference -x .shoal-sync a b >diff.log 2>&1
}

agree() { # WHAT
    wait_for 90 "$1" are_same
    ok "$1"
}

is_up_to_date() { # NAME
    "$SHOAL" sync -s "$1" --two-way --dry-run --json "$1" "$folder" 2>/dev/null | jq -e .up_to_date >/dev/null
}

has_copies() { # DIRECTORY TEXT...
    local directory="$1" text
    shift
    for text; do
        grep -rqx --exclude-dir=.shoal-sync "$text" "$directory" || return 1
    done
}

found 1 --arcs 4
for name in a b; do
    shoal 1 invite --client --prefix docs/family/ | "$SHOAL" login --as "$name" >/dev/null 2>&1 || fail "no login $name"
done
mkdir -p a/notes b
for i in 1 2 3 4 5 6; do echo "note $i" >"a/notes/$i"; done
watcher a
watcher b
agree "a first copy"
refused 2 'is running' "a second watcher" "$SHOAL" sync -s a --two-way --watch a docs/family/

echo edited >b/notes/1
mv a/notes/2 a/two
mkdir b/new
agree "changes in both directions"
wait_for 90 "the state, beside a watcher" is_up_to_date a

random_file video 9000000
mv video a/video
agree "a large file"
mv b/video b/new/film
agree "and its rename"
wait_for 90 "both are up to date" is_up_to_date b
stop b
rm a/new/film
wait_for 90 "its removal" is_up_to_date a
touch b/new/film
watcher b
agree "its deletion, although it has to be read again"

wait_for 90 "both are up to date" is_up_to_date b
stop_node 1
stop a
echo from-a >a/notes/3
echo from-b >b/notes/3
watcher a
logs a 'will retry'
start 1
wait_for 90 "offline edits" has_copies a from-a from-b
agree "a watcher starts offline, and a conflict keeps both edits"

wait_for 90 "both are up to date" is_up_to_date b
rm -r a/notes
logs a 'held back'
expect 0 "an accident stays on its machine" [ -f b/notes/4 ]
expect 0 "a single run restores the files beside the watcher" "$SHOAL" sync -s a --two-way --restore-held a docs/family/
agree "they are back"

mv a/.shoal-sync home
rm a/two
logs a 'has lost its .shoal-sync'
expect 0 "a directory without its base deletes nothing" [ -f b/two ]
stop a
watcher a
agree "a restart merges it"

mv a/notes/4 swapped
mv a/notes/5 a/notes/4
mv swapped a/notes/5
agree "two files of one size trade their names"
mkdir many
for i in $(seq 100); do echo "$i" >"many/$i"; done
mv many/* b/notes
agree "so many files at once that the whole tree is listed"

# A sleeping machine misses the time for which the loss is pending.
stop_node 1
cp -a --sparse=always 1 earlier
start 1
echo late >a/late
agree "a file that a rollback will lose"
wait_for 90 "both are up to date" is_up_to_date b
stop a b
stop_node 1
rm -r 1
mv earlier 1
start 1
rm a/late
expect 0 "the first machine notices the rollback" "$SHOAL" sync -s a --two-way a docs/family/
grep -q 'merged anew' "$work/stderr" || fail "no warning of the rollback"
expect 0 "the loss is accepted" shoal 1 lost --accept
expect 0 "the other machine returns" "$SHOAL" sync -s b --two-way b docs/family/
expect 0 "and brings the file back" same 1 docs/family/late b/late

log_in() { # NODE
    local name
    rm -rf a b/* b/.shoal-sync "$XDG_CONFIG_HOME"
    mkdir a
    for name in a b; do
        shoal "$1" invite --client --prefix "$folder" | "$SHOAL" login --as "$name" >/dev/null 2>&1 || fail "no login $name"
    done
}

s3() { # METHOD PATH [OPTION...]
    local method="$1" path="$2"
    shift 2
    curl -sS --fail-with-body --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "$key" -H x-amz-content-sha256:UNSIGNED-PAYLOAD \
        -X "$method" "$@" "$(sed -n 's/^ready: .* //p' s3.out)/$folder$path" || fail "$method $path"
}

settle() { # WHAT
    wait_for 90 "$1" is_up_to_date a
    wait_for 90 "$1" is_up_to_date b
    agree "$1"
}

folder=docs/objects/
log_in 1
key=$(shoal 1 key new --json app | jq -r '.access_key + ":" + .secret_key')
expect 0 "a key for S3" shoal 1 key allow app docs
"$SHOAL" s3 -d 1 --listen 127.0.0.1:0 >s3.out 2>s3.log &
echo $! >s3.pid
pids="$pids $!"
await s3
s3 PUT site/page -d first -H content-type:text/html
s3 PUT site/old -d old
watcher a
watcher b
settle "objects from S3"
s3 GET site/page -i | grep -qi '^content-type: text/html' || fail "the sync has dropped a header"
stop b
echo offline >b/site/page
s3 PUT site/page -d second
s3 DELETE site/old
watcher b
wait_for 90 "an edit beside one through S3" has_copies a offline second
settle "both edits stay"
expect 0 "a deletion through S3 arrives" [ ! -e b/site/old ]
stop a b s3

(: <>/dev/fuse && command -v fusermount3) >/dev/null 2>&1 || skip 'mounting needs fuse3 and access to /dev/fuse'
folder=home/family/
expect 0 "a file system" shoal 1 bucket create home layout=fs
log_in 1
mkdir mounted
background mount "$SHOAL" mount -f -d 1 home mounted
wait_for 30 'the mount' grep -q " $work/mounted " /proc/mounts
mkdir -p mounted/family/letters
echo first | tee mounted/family/letters/tax mounted/family/equal >mounted/family/both
watcher a
watcher b
settle "files from a mount"
stop b
echo other | tee b/equal >mounted/family/equal
echo offline >b/both
echo mount >>mounted/family/both
printf F | dd of=mounted/family/letters/tax conv=notrunc status=none
chmod 600 mounted/family/letters/tax
mv mounted/family/letters mounted/family/post
watcher b
wait_for 90 "edits beside those through a mount" has_copies a offline mount First
settle "a write in place, a chmod and a renamed directory"
expect 0 "the mode arrives" [ "$(stat -c %a b/post/tax)" = 600 ]
expect 1 "equal edits are no conflict" [ -e a/equal.conflict-* ]
wait_for 90 "the mount agrees" diff -rq -x .shoal-sync a mounted/family >/dev/null
stop a b
wait_for 60 'an unmount' fusermount3 -uq mounted

mkdir small
mount -t tmpfs -o size=2m disk b 2>/dev/null || skip 'only root can mount small disks'
folder=docs/full/
log_in 1
echo first >a/note
watcher a
watcher b
settle "a small disk"
random_file a/video 3000000
logs b 'video: No space left'
echo second >a/note
wait_for 90 "a smaller file passes one that does not fit" has_copies b second
wait_for 90 "its record" is_up_to_date a
stop b
cat /dev/zero >b/.shoal-sync/filler 2>/dev/null
random_file a/note 100000
wait_for 90 "an edit" is_up_to_date a
watcher b
logs b 'No space left'
expect 0 "a full disk keeps the old file" grep -qx second b/note
rm b/.shoal-sync/filler
mount -o remount,size=8m b
settle "the watcher continues once there is space"
expect 0 "and has deleted nothing" [ "$(echo a/*)" = 'a/note a/video' ]
rm a/video
settle "a large file goes to the trash"
cat /dev/zero >b/.shoal-sync/filler 2>/dev/null
seq -f 'a/%0100.0f' 100 | xargs touch
settle "the trash makes room for the base"
stop a b 1
umount b

mount -t tmpfs -o size=64m disk small
mkdir small/node
ln -s small/node 2
found 2 --arcs 4
log_in 2
echo first >a/note
watcher a
watcher b
settle "a small swarm"
cat /dev/zero >small/filler 2>/dev/null
random_file a/note 1000000
cp a/note note
logs a 'space'
expect 0 "a full swarm keeps the old version" grep -qx first b/note
rm small/filler
settle "the watchers continue once it has space"
expect 0 "with the refused edit" cmp note b/note
