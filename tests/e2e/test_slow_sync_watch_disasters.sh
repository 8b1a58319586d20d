#!/bin/sh
# Two mirrors and nightly backups keep a complete version of every file through the disasters of their sources.
#
#   site/ --up--> data/site/ in swarm 1 --across--> swarm 2        backups/ has the last night of swarm 1
#
# truth/ has the files that the bucket must hold. SEED (default 1) chooses the work, the order and the extent of the
# disasters, and the restarts. DISASTERS selects some of them.
# shellcheck source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"
random=${SEED:-1}
echo "SEED=$random"

draw() { # LIMIT: sets $drawn to a number below it
    random=$(((random * 1103515245 + 12345) % 2147483648))
    drawn=$((random / 65536 % $1))
}

start_up() {
    mirror up -d 1 --rescan 1s site data/site/
}

may_restart() {
    draw 3
    [ "$drawn" -eq 0 ] && return
    kill_nodes up
    start_up
}

has_rescans() { # COUNT
    [ "$(grep -c 'whole tree' up.log)" -ge "$1" ]
}

fetch() { # NODE [OPTION...]
    local node="$1"
    shift
    rm -rf got
    shoal "$node" get -r "$@" data/ got >/dev/null 2>&1
}

holds_truth() { # NODE [OPTION...]
    fetch "$@" && diff -r truth got >diff.log
}

night() {
    rm -rf night
    shoal 1 backup --keep 1 backups >/dev/null || fail 'backup'
    "$SHOAL" restore --to night backups >/dev/null || fail 'restore --to'
}

# The mirror first gets the passes that a deletion needs.
survives() { # WHAT
    wait_for 90 'rescans' has_rescans $(($(grep -c 'whole tree' up.log) + 2))
    night
    diff -rq -x stray truth night/data >diff.log || fail "$1 has damaged the backup"
    fetch 2
    diff -rq -x stray truth got >diff.log || fail "$1 has damaged the standby"
    ok "every file survives $1"
}

write_file() { # NUMBER
    draw 2000
    seq "$random" $((random + drawn)) | tee "truth/site/$1" >"site/$1"
}

# A file from a pipe has no modification time, like one from S3.
work() {
    for _ in 1 2 3 4; do
        draw 50
        write_file "$drawn"
    done
    echo "$random" | tee truth/object | shoal 1 put - data/object >/dev/null || fail 'put'
    wait_for 90 'the standby' holds_truth 2
}

obey_hold() {
    logs up "copy them back with 'sync --update'"
    expect 0 'copying back' shoal 1 sync --update --back site data/site/
    rm -f site/stray
    logs up 'no longer held'
}

lose_directory() {
    kill_nodes up
    rm -r site
    mkdir site
    start_up
    echo stray >site/stray
    may_restart
    survives 'a missing disk and a stray file'
    obey_hold
}

restore_half() {
    signal STOP "$(pid_of up)"
    rm site/*
    : >up.log
    signal CONT "$(pid_of up)"
    logs up 'has no files'
    draw 4
    expect 0 'a part of a restore' shoal 1 get -r --exclude "*[0-$drawn]" data/site/ site
    may_restart
    survives 'an emptied and half restored source'
    obey_hold
}

restore_unseen() {
    survives 'a quiet day'
    kill_nodes up
    rm -r site
    expect 0 'most of a restore' shoal 1 get -r --exclude '*[12]' data/site/ site
    start_up
    survives 'a loss and a partial restore while the mirror was down'
    obey_hold
}

roll_back() {
    local before
    night
    work
    before=$(date +@%s.%3N)
    kill_nodes up
    rm -r site
    mv night/data/site site
    start_up
    logs up 'newer than their source'
    for i in $(seq 110); do
        echo "$i" | shoal 1 put - data/object >/dev/null || fail 'put'
    done
    holds_truth 1 --at "$before" || fail 'a rollback and a burst of writes have displaced good versions'
    expect 0 'every file survives a rollback' shoal 1 sync --back --at "$before" site data/site/
}

dump_slowly() {
    mkfifo rows
    background dump sh -c 'exec >site/dump.sql; echo begin; exec cat rows'
    wait_for 30 'the dump' grep -q begin site/dump.sql
    may_restart
    survives 'a slow dump'
    seq 2000 >rows
    wait "$(pid_of dump)"
    cp site/dump.sql truth/site/
}

lose_swarm() {
    night
    work
    kill_nodes up across 1
    rm -r 1
    found 1 --arcs 4
    expect 0 'a restore of the swarm' shoal 1 restore backups
    mv backups backups-of-the-lost-swarm
    background across "$SHOAL" sync --watch --delete -d 1 --to-swarm far data/ data/
    logs across 'copy them back.*--source-id'
    stop across
    expect 0 'copying back' shoal 1 sync --update --from-swarm far data/ data/
    mirror across -d 1 --source-id "$(sed -n 's/.*--source-id //p' across.log)" --to-swarm far data/ data/
    start_up
    survives 'a lost swarm'
}

found 1 --arcs 4
found 2 --arcs 4
shoal 2 invite --client --allow admin | "$SHOAL" login --as far >/dev/null || fail 'no login'
shoal 1 bucket create data keep=30d >/dev/null || fail 'no bucket'
mkdir -p site truth/site
for number in $(seq 40); do
    write_file "$number"
done
seq 1000 | tee truth/site/dump.sql >site/dump.sql
start_up
mirror across -d 1 --to-swarm far data/ data/
work

for disaster in ${DISASTERS:-lose_directory restore_half restore_unseen roll_back dump_slowly lose_swarm}; do
    draw 1000
    echo "$drawn $disaster"
done >order
order=$(sort -n order | cut -d ' ' -f 2)
for disaster in $order; do
    "$disaster"
    work
    expect 0 "the source is whole after $disaster" diff -r truth/site site
done
