#!/bin/sh
# sync --watch with mass deletions, moves, a full target, swapped directories and files in use. CASES selects some of them.
# shellcheck source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"

at_end() {
    umount -l "$work/small" "$work/top/disk" "$work/disk" 2>/dev/null
}

fill() { # DIRECTORY COUNT
    mkdir -p "$1"
    for i in $(seq "$2"); do
        seq "$i" >"$1/$i"
    done
}

has_files() { # FOLDER COUNT
    [ "$(shoal 1 ls -r "$1" 2>/dev/null | grep -vc '/$')" -eq "$2" ]
}

deletions() {
    fill many/a 8
    fill many/b 5
    fill many/c 7
    mirror many -d 1 many many/
    mv many/a gone-a
    wait_for 90 'a small deletion' has_files many/ 12
    mv many/b gone-b
    logs many 'lacks 5 of the 12 files.*without --watch and with --allow-empty'
    echo new >many/new
    wait_for 90 'a copy during the hold' has_files many/ 13
    expect 0 'the confirmation' shoal 1 sync --delete --allow-empty many many/
    logs many 'no longer held'
    rm many/new
    wait_for 90 'a later deletion' has_files many/ 7
    rm many/c/*
    logs many 'lacks . of the . files'
    stop many
    mirror many -d 1 --allow-empty many many/
    wait_for 90 'intended deletions' has_files many/ 0
    stop many
    ok 'deletions in parts count together, until the user confirms them'
}

slow_removal() {
    fill slow/a 19
    fill slow/b 2
    fill slow/c 4
    fill slow/d 15
    mirror slow -d 1 slow slow/
    mv slow/a slow-a
    wait_for 90 'less than half' has_files slow/ 21
    mv slow/b slow-b
    logs slow 'lacks 2 of the 21'
    mv slow/c slow-c
    logs slow 'lacks 6 of the 21'
    rm slow/d/1
    logs slow 'lacks 7 of the 21'
    stop slow
    expect 0 'the rest of a slow removal is held too' has_files slow/ 21
}

# A full pipe stops the mirror at the end of the pass that begins the hold.
unfinished_removal() {
    fill unfinished/a 20
    fill unfinished/b 4
    fill unfinished/c 10
    shoal 1 sync unfinished unfinished/ >/dev/null || fail 'sync'
    rm -r unfinished/a
    mkfifo output
    exec 4<>output
    dd if=/dev/zero of=output bs=4096 oflag=nonblock 2>/dev/null
    background unfinished sh -c 'exec "$@" >output' sh "$SHOAL" sync --watch --delete -d 1 unfinished unfinished/
    logs unfinished 'lacks 20 of the 34'
    mv unfinished/b unfinished-b
    dd of=/dev/null bs=1M count=1 <&4 2>/dev/null
    logs unfinished 'lacks 24 of the 34'
    stop unfinished
    exec 4<&-
    expect 0 'a removal that has taken most files before its end is held whole' has_files unfinished/ 34
}

lookalike() {
    fill alike 8
    shoal 1 sync alike alike/ >/dev/null || fail 'sync'
    echo x >unrelated
    touch -r alike/1 unrelated
    rm alike/[1-6]
    refused 1 'lacks 6 of' 'a loss' shoal 1 sync --delete --hold alike alike/
    mv unrelated alike/
    refused 1 'lacks 6 of' 'a new file with the size and time of a held one' shoal 1 sync --delete --hold alike alike/
    expect 0 'the advised copy' shoal 1 sync --update --back alike alike/
    expect 0 'the held file has survived' grep -qx 1 alike/1
}

moves() {
    fill moves/a 10
    mirror moves -d 1 --max-delete 1 moves moves/
    mirror down -d 1 --max-delete 1 --back moved moves/
    mv moves/a moves/b
    wait_for 90 'a move' same 1 moves/b/1 moves/b/1
    converges 'moved files do not count as deletions' moves moved
    stop moves down
}

# A node counts the files of a bucket only every few seconds.
enforces_quota() {
    echo probe | shoal 1 put - full/probe >/dev/null 2>&1 || return 0
    shoal 1 rm full/probe >/dev/null 2>&1
    return 1
}

full_bucket() {
    fill full 4
    shoal 1 bucket create full files=4 >/dev/null || fail 'no bucket'
    expect 0 'a full bucket' shoal 1 sync full full/
    wait_for 60 'its quota' enforces_quota
    mirror full -d 1 full full/
    mv full/1 full/moved
    logs full quota
    must_be_same 1 full/1 full/moved
    rm full/2
    wait_for 120 'room in the bucket' same 1 full/moved full/moved
    wait_for 120 'the end of the move' has_files full/ 3
    stop full
    ok 'deletions make room in a full bucket'
}

disks() {
    mkdir -p small top/disk
    if ! mount -t tmpfs -o size=1m none small 2>/dev/null; then
        echo 'skip: the case disks needs the right to mount'
        return
    fi
    mount -t tmpfs none top/disk
    fill top 10
    fill top/disk 2
    random_file top/first 700000
    mirror top -d 1 top top/
    mirror small -d 1 --back small top/
    random_file top/second 700001
    logs small 'No space'
    rm top/first
    converges 'deletions make room on a full disk' top small
    stop top small
    umount top/disk
    echo stray >top/disk/stray
    for _ in 1 2; do
        mirror top -d 1 top top/
        logs top 'lacks 2 of'
        stop top
    done
    expect 0 'a missing disk with few files is held back, also after a restart' has_files top/disk/ 3
}

# A stopped mirror stands for one that is busy with a large file.
restore_most_unseen() { # NAME COMMAND...
    local name="$1"
    shift
    signal STOP "$(pid_of "$name")"
    "$@" || fail "$*"
    expect 0 'most of a restore' shoal 1 get -r --exclude '/[12]' "$name/" "$name"
    signal CONT "$(pid_of "$name")"
    logs "$name" 'lacks 2 of the 10 files'
    expect 0 'the rest of the restore' shoal 1 sync --update --back "$name" "$name/"
    logs "$name" 'no longer held'
    stop "$name"
    expect 0 "a quick restore of the $name deletes nothing" has_files "$name/" 10
}

new_directory() {
    fill directory 10
    mirror directory -d 1 directory directory/
    restore_most_unseen directory rm -r directory
}

new_disk() {
    mkdir disk
    if ! mount -t tmpfs none disk 2>/dev/null; then
        echo 'skip: the case new_disk needs the right to mount'
        return
    fi
    fill disk 10
    mirror disk -d 1 disk disk/
    umount -l disk
    logs disk 'no longer mounted'
    restore_most_unseen disk mount -t tmpfs none disk
}

swap() {
    mv live other && mv idle live && mv other idle
}

swaps() {
    mkdir live idle
    echo one >live/page
    echo two >idle/page
    touch -r live/page idle/page
    mirror live -d 1 live live/
    swap
    wait_for 90 'a swapped top directory' same 1 live/page live/page
    stop live
    swap
    mirror live -d 1 live live/
    stop live
    expect 0 'a swap is noticed after a restart' same 1 live/page live/page
}

files_in_use() {
    mkdir busy
    seq 100 | tee complete >busy/dump
    mirror busy -d 1 busy busy/
    exec 3>busy/dump
    echo begin >&3
    logs busy 'dump has shrunk'
    must_be_same 1 busy/dump complete
    exec 3>&-
    wait_for 90 'the closed file' same 1 busy/dump busy/dump
    ok 'a rewritten file waits for its close'

    background database python3 -c '
import signal, sqlite3
live, copy = sqlite3.connect("busy/live.db"), sqlite3.connect("busy/copy.db")
live.execute("create table t (c)")
live.backup(copy)
copy.close()
print("saved", flush=True)
signal.pause()'
    logs database saved
    logs busy 'database that is in use.*\.backup'
    stop busy
    expect 0 'the advised copy of a database' shoal 1 sync --exclude 'live.db*' busy safe/
    [ ! -s stderr ] || fail "it causes a warning: $(cat stderr)"
    kill_nodes database
}

found 1 --arcs 4
all='deletions slow_removal unfinished_removal lookalike moves full_bucket disks new_directory new_disk swaps files_in_use'
for case in ${CASES:-$all}; do
    "$case"
done
