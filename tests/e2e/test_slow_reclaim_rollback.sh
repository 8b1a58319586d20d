#!/bin/sh
# A rollback undoes changes of access. Later runs of a backup or a sync must not hide or copy that (I23).
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"
cd "$work" || exit 1
export XDG_STATE_HOME="$work/state"

roll_back() {
    stop_node 1
    rm -rf 1 backup
    cp -a image 1
    cp -a first-backup backup
    start 1
}

check_reclaim() {
    expect 7 'a backup that has run again since' shoal 1 reclaim backup
    reports '^changed file docs/file$' 'key leaked' '--add-keys lost'
    must shoal 1 key rm leaked
    run shoal 1 reclaim --yes --add-keys lost backup
    shoal 1 key ls | grep -q lost || fail "the remedy has not added the key: $(cat stdout stderr)"
}

swarm 1 --arcs 4 --replicas 1
install -d -m 750 in/team
echo text | install -m 644 /dev/stdin in/file
must shoal 1 sync in docs/
must shoal 1 key new base >/dev/null
must shoal 1 key new leaked >/dev/null
stop_node 1
cp -a 1 image
start 1
must shoal 1 key new lost >/dev/null
must shoal 1 key rm leaked
chmod 600 in/file
if [ "$(id -u)" = 0 ]; then
    install -d -m 770 -g 2345 in/team
fi
must shoal 1 sync in docs/
must shoal 1 sync --back copy docs/
must shoal 1 backup first-backup

roll_back
expect 7 'the backup notices first' shoal 1 backup backup
check_reclaim

roll_back
expect 1 'a sync notices first' shoal 1 sync --back copy docs/
[ "$(stat -c %a:%g copy/team)" = "$(stat -c %a:%g in/team)" ] || fail 'the directory was opened to its earlier group'
expect 7 'and then the backup' shoal 1 backup backup
check_reclaim
