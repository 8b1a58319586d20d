#!/bin/sh
# sync --watch: a directory, through two swarms, into another directory; failures, kinds of bucket, rights and elections.
# SEED (default 1) chooses the random changes, and CHANGES (default 100) is their number in each round.
# shellcheck source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"

lag_is() { # NAME OPERATOR SECONDS
    test "$(curl -s --noproxy '*' "$(sed -n 's/.*metrics are at //p' "$1.log")" |
        sed -n 's/^shoal_sync_lag_seconds //p')" "$2" "$3"
}

store() { # NAME [TEXT]
    echo "${2:-$1}" | shoal 1 put - "$1" >/dev/null || fail "put $1"
}

found 1 --arcs 4
found 2 --arcs 4
shoal 2 invite --client --allow admin | "$SHOAL" login --as far >/dev/null || fail 'no login'
mkdir in out
echo kept >in/kept

refused 2 'watch' 'a dry run' shoal 1 sync --watch -n in data/
refused 2 'require --watch' '--rescan alone' shoal 1 sync --rescan 1m in data/
refused 1 'cannot watch' 'a missing directory' shoal 1 sync --watch missing data/

mirror up -d 1 in data/
mirror across -d 1 --to-swarm far --metrics-listen 127.0.0.1:0 data/ copy/sub/
mirror down -d 2 --back out copy/sub/
churn in 1
converges 'random changes arrive' in out

kill_nodes across 2
churn in 2
start 2
mirror across -d 1 --to-swarm far --metrics-listen 127.0.0.1:0 data/ copy/sub/
converges 'also after kill -9 of a mirror and of its target' in out

exec 3>in/open
echo first >&3
converges 'a file that is open' in out
echo second >&3
converges 'and a further write to it' in out
exec 3>&-

echo one >in/twin
touch -r in/kept in/twin
converges 'a new file' in out
echo two >twin
touch -r in/kept twin
mv twin in/twin
converges 'and another of the same size and time in its place' in out
mkdir -p in/site/deep site/deep
echo old >in/site/deep/page
echo new >site/deep/page
touch -r in/kept in/site/deep/page site/deep/page
converges 'a new directory' in out
signal STOP "$(pid_of up)"
mv in/site in/site.old
mv site in/site
signal CONT "$(pid_of up)"
converges 'and another in its place, with equal sizes and times' in out

signal STOP "$(pid_of up)"
yes 'in/open in/twin' | head -n 9000 | xargs touch -c
mkdir in/unseen
signal CONT "$(pid_of up)"
converges 'a change after an overflow of inotify' in out

kill_nodes 1
wait_for 60 'a rising lag' lag_is across -ge 2
are_equal in out || fail 'an unreachable source has changed the target'
echo late >in/late
start 1
converges 'an unreachable source deletes nothing, and a failed copy is retried' in out
wait_for 90 'no lag' lag_is across -le 1

mv in away
mkdir in
logs up 'allow-empty'
must_be_same 1 data/kept away/kept
echo new >away/new
mv -T away in
converges 'an empty source deletes nothing, and is watched when it returns' in out
stop up across down

mkdir -p few/pair
touch few/pair/1 few/pair/2 few/single few/kept
mirror limited -d 1 --max-delete 1 few few/
mv few/pair pair
logs limited 'max-delete'
mv few/single few/moved
wait_for 90 'a copy beside refused deletions' same 1 few/moved few/moved
stop limited
expect 0 '--max-delete also holds back later deletions' shoal 1 stat few/single

shoal 1 bucket create history versioning=enabled >/dev/null || fail 'no versioned bucket'
shoal 1 invite --client --prefix history/mine/ | "$SHOAL" login --as narrow >/dev/null || fail 'no login'
store history/mine/kept
store history/mine/file
mirror narrow -s narrow --back mine history/
store history/secret
shoal 1 rm history/mine/file >/dev/null || fail 'rm'
wait_for 90 'a delete marker' test ! -e mine/mine/file
shoal 1 undo history/mine/file >/dev/null || fail 'undo'
wait_for 90 'an undo' test -e mine/mine/file
stop narrow
! grep -E 'secret|incomplete' narrow.log || fail 'a client has received a name outside its prefix'
ok 'delete markers arrive, and a client sees only its prefix'

mirror early -d 1 --to-swarm far vault/ plain/
logs early 'no files'
shoal 1 bucket create --encrypt vault >/dev/null 2>&1 || fail 'no encrypted bucket'
store vault/dir/first
logs early 'has become encrypted'
wait "$(pid_of early)"
expect 3 'a source that becomes encrypted is not copied as plain text' shoal 2 stat plain/dir/first
SHOAL_BUCKET_KEYS="$work/no-keys" mirror blind -d 1 --to-swarm far vault/ vault/
mirror opened -d 2 --back opened vault/dir/
store vault/dir/deep/second
wait_for 90 'an encrypted file' grep -qs second opened/deep/second
shoal 1 rm vault/dir/first >/dev/null || fail 'rm'
wait_for 90 'its removal' test ! -e opened/first
stop blind opened
[ "$(cat blind.log opened.log | grep -c 'whole tree')" -eq 2 ] || fail 'a change has cost a whole comparison'
ok 'an encrypted bucket travels without its key'

shoal 2 bucket create --encrypt retired >/dev/null 2>&1 || fail 'no encrypted target'
mirror retired -d 1 --to-swarm far vault/ retired/
logs retired 'whole tree'
shoal 2 rm -r --now retired/ >/dev/null || fail 'rm'
shoal 2 bucket rm retired >/dev/null || fail 'bucket rm'
shoal 2 bucket key forget retired >/dev/null 2>&1 || fail 'key forget'
store vault/third
logs retired 'key for retired/ is gone'
wait "$(pid_of retired)"
expect 3 'a removed encrypted target does not return as plain text' shoal 2 stat retired/third

background first "$SHOAL" elect -d 1 --ttl 60s mirror -- "$SHOAL" sync -d 1 --watch --back elected few/
logs first 'whole tree'
background second "$SHOAL" elect -d 1 --ttl 60s mirror -- "$SHOAL" sync -d 1 --watch --rescan 1s --back elected few/
stop_node first
store few/later
wait_for 90 'the next leader' test -e elected/later
rm elected/kept
wait_for 90 'a rescan' test -e elected/kept
stop_node second
ok 'a second candidate takes over, and its timer repairs the target'
