#!/bin/sh
# A two-way sync resumes its downloads, and many small files share a flush.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/two_way_lib.sh"
# shellcheck source=tests/e2e/mounts_lib.sh
. "$e2e/mounts_lib.sh"
MIB=1048576
KILL=9 INT=2 STOP=19
ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0 # for the preloaded library

at_end() {
    unmount_all
}

interrupted() { # SIGNAL MIB DIRECTORY [OPTION...]
    local setting="$1 $(($2 * MIB))" directory="$3"
    shift 3
    exec env SIGNAL_AT_SIZE="$setting" LD_PRELOAD="$TOOLS/libsignal_at_size.so" \
        "$SHOAL" sync -d "$work/1" --two-way "$@" "$directory" "$folder"
}

parts() { # DIRECTORY
    find "$1/.shoal-sync/swap" -name '.part-*'
}

interrupt() { # SIGNAL MIB DIRECTORY [OPTION...]
    (interrupted "$@") >stdout 2>stderr || true
    holds "an interrupted download stays" [ -n "$(parts "$3")" ]
}

resumes() { # WHAT MIB DIRECTORY: at least so many are not downloaded
    syncs "$1" 0 ".fetched == 1 and .already_stored >= $2 * $MIB" "$3"
    holds "$1: the file is right" cmp a/film "$3/film"
    holds "$1: no part stays" [ -z "$(parts "$3")" ]
}

new_film() { # [MIB]
    random_file a/film $((${1:-8} * MIB + 100))
    must sync --two-way a "$folder"
}

begin() { # FOLDER
    folder=$1
    rm -rf a b
    mkdir a
}

spoil_part() { # DIRECTORY MIB
    dd if=/dev/urandom of="$(parts "$1")" bs=4096 seek=$(($2 * MIB / 4096)) count=1 conv=notrunc 2>/dev/null
}

is_stopped() { # PID
    grep -q '^State:.*stopped' "/proc/$1/status"
}

count_flushes() { # DIRECTORY: sets $flushes and $shared
    strace -f -o trace -e trace=fsync,fdatasync,syncfs "$SHOAL" sync -d "$work/1" --two-way "$1" "$folder" >stdout 2>stderr ||
        fail "$(cat stderr)"
    flushes=$(grep -c 'sync[a-z]*(' trace)
    shared=$(grep -c 'syncfs(' trace || true)
}

found 1 --arcs 4
must bucket create secret --encrypt

begin plain/kill/
new_film
interrupt $KILL 3 b
holds "a part is private" [ "$(stat -c %a "$(parts b)" b/.shoal-sync/swap | xargs)" = '600 700' ]
interrupt $INT 6 b
resumes "a download resumes after a kill and after Ctrl-C" 6 b

new_film
interrupt $KILL 6 b
spoil_part b 4
syncs "a corrupt part serves up to its first wrong chunk" 0 ".already_stored == 4 * $MIB" b
holds "and the file is right" cmp a/film b/film

new_film
interrupt $KILL 6 b
new_film
syncs "the part of another version is not used" 0 '.fetched == 1 and .already_stored == 0' b
holds "and is removed" [ -z "$(parts b)" ]

head -c $((6 * MIB)) /dev/urandom | dd of=a/film conv=notrunc 2>/dev/null
must sync --two-way a "$folder"
interrupt $KILL 4 b
resumes "the rest still reuses the chunks of the old file" 6 b

cp a/film a/copy
must sync --two-way a "$folder"
syncs "a new file reuses an unchanged one" 0 ".fetched == 1 and .unchanged == 1 and .already_stored > 8 * $MIB" b

rm a/film
random_file a/film $((2 * MIB))
truncate -s 4M a/film
head -c $((4 * MIB)) /dev/urandom >>a/film
must sync --two-way a "$folder"
interrupt $KILL 6 b
spoil_part b 3
resumes "a sparse file resumes, although its part has bytes in a hole" 3 b

new_film 64
interrupt $INT 3 b --watch
resumes "a download resumes after a watcher was stopped" 3 b

new_film 64
background cut interrupted $STOP 3 b
wait_for 60 "the download to begin" is_stopped "$(cat cut.pid)"
kill_nodes 1
kill -CONT "$(cat cut.pid)"
wait "$(cat cut.pid)" && fail "a run without a swarm succeeds"
start 1
resumes "a download resumes after a lost connection" 3 b

begin plain/composed/
random_file first $((2 * MIB + 50000))
random_file second $((5 * MIB))
must put first plain/first
must put second plain/second
must compose "${folder}film" plain/first plain/second
cat first second >a/film
interrupt $KILL 5 b
resumes "a composed file resumes" 4 b

must bucket create tree layout=fs
begin tree/kill/
new_film
interrupt $KILL 5 b
resumes "a file of a file system resumes" 5 b

begin secret/kill/
new_film
interrupt $KILL 5 b
resumes "an encrypted file resumes" 5 b
new_film
interrupt $KILL 5 b
spoil_part b 4
syncs "its corrupt part is replaced" 0 '.fetched == 1 and .already_stored == 0' b
holds "and the file is right" cmp a/film b/film

if setfacl -d -m u:0:r b 2>/dev/null; then
    rm b/film
    new_film
    interrupt $KILL 5 b
    setfacl -k b
    resumes "a directory loses its default ACL during a download" 0 b
    holds "the file does not get that ACL" [ -z "$(getfacl --skip-base b/film)" ]
fi

has_exfat=
mount_exfat "$work/stick" && has_exfat=yes
if [ -n "$has_exfat" ]; then
    begin plain/exfat/
    new_film
    interrupt $KILL 5 stick/b
    resumes "a download resumes on exFAT" 5 stick/b
fi

new_mount_point "$work/small"
mount -t tmpfs -o size=12m tmpfs small || skip 'no file system can be mounted'
begin plain/full/
new_film
interrupt $KILL 6 small/b
resumes "the kept bytes need no space again" 6 small/b

if [ -z "${SANITIZE:-}" ] && strace -o /dev/null true 2>/dev/null; then
    folder=plain/many/
    rm -rf small/b
    mkdir -p small/a/notes
    for i in $(seq 200); do echo "note $i" >"small/a/notes/$i"; done
    for directory in small/a small/b; do
        count_flushes $directory
        holds "200 files share a flush in $directory, and not $flushes" [ "$flushes" -le 20 ]
    done
    for i in $(seq 100); do mkdir -p "small/a/empty/$i/below"; done
    for directory in small/a small/b; do
        count_flushes $directory
        holds "200 directories share a flush in $directory, and not $flushes" [ "$flushes" -le 20 ]
    done
    echo edit >small/a/notes/1
    for directory in small/a small/b; do
        count_flushes $directory
        holds "an edit does not flush the whole disk" [ "$shared" -eq 0 ]
    done
    holds "the files arrive" diff -r small/a/notes small/b/notes
    ok "many files share a flush, and an edit does not"
    if [ -n "$has_exfat" ]; then
        count_flushes stick/many
        holds "each file on FUSE has a flush of its own" [ "$flushes" -gt 200 ]
    fi
fi
