#!/bin/sh
# The daily snapshots of a backup: their 30 days, wrong clocks, a chosen --keep, a full disk, and an earlier release.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154 # need_previous sets $old
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
need_previous
library=$(find /usr/lib* -name libfaketimeMT.so.1 2>/dev/null | head -n 1)
[ -n "$library" ] || fail "libfaketime is not installed"
ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0
cd "$work" || exit 1

at_end() {
    umount "$work/small" 2>/dev/null
}

on_day() { # DAY ARGUMENT...: a backup with a clock that shows noon of that day
    local time
    time=$(date -u -d "2030-01-01 12:00 UTC $1 days" '+%F %T')
    shift
    env TZ=UTC LD_PRELOAD="$library" FAKETIME="@$time" FAKETIME_DONT_FAKE_MONOTONIC=1 "$SHOAL" backup -d 1 "$@"
}

on_days() { # DAYS ARGUMENT...
    local day days="$1"
    shift
    for day in $days; do
        must on_day "$day" "$@"
    done
}

has_snapshots() { # WHAT BACKUP NUMBER...
    local what="$1" found
    found=$(cd "$2/snapshots" && printf '%s\n' * | sed 's/^0*//' | xargs)
    shift 2
    [ "$found" = "$*" ] || fail "$what: the snapshots are $found, not $*"
    ok "$what"
}

found 1 --arcs 4
must shoal 1 bucket create photos versions=0
must put_text 1 photos/beach sand

# --- 30 days ----------------------------------------------------------------------------------------------------------

on_days 0 daily
must shoal 1 rm photos/beach
on_days '0 0 0 0 0 0 0 0 0 0 0 0' daily
has_snapshots "thirteen backups in a day" daily 1 7 8 9 10 11 12 13
expect 0 "the deleted photo is restored" "$SHOAL" restore --snapshot 1 --to restored daily photos/beach
on_days '10 10 29 29 29 29 29 29 29' daily
has_snapshots "29 days later" daily 1 14 16 17 18 19 20 21 22
on_days '4000 4000 4000 4000 4000 4000 4000 4000 29' daily
has_snapshots "a clock that is wrong by years" daily 1 14 16 23 25 26 27 28 29 30 31
on_days "30 31" daily
has_snapshots "after 30 days" daily 14 16 23 27 28 29 30 31 32 33
expect 0 "all of them are intact" "$SHOAL" backup --verify daily

# --- a chosen number --------------------------------------------------------------------------------------------------

on_days '1 2 3 4 5 6 7 8' --keep 7 chosen
on_days 9 chosen
has_snapshots "a chosen 7 is exact, also in a later run" chosen 3 4 5 6 7 8 9
on_days 10 --keep auto chosen
on_days 11 chosen
has_snapshots "--keep auto ends that choice" chosen 3 4 5 6 7 8 9 10 11
refused 2 "'auto' or a number" "another word" shoal 1 backup --keep all chosen

# --- the previous release ---------------------------------------------------------------------------------------------

SHOAL=$old on_days '1 2 3 4 5 6 7' earlier
on_days '8 9' earlier
refused 1 'format 6' "it would delete the daily snapshots" "$old" backup -d 1 earlier
has_snapshots "its default becomes automatic" earlier 1 2 3 4 5 6 7 8 9
SHOAL=$old on_days '1 1 1 1 1 1 1 1 1' --keep 9 earlier-chosen
on_days 2 earlier-chosen
has_snapshots "its --keep stays exact" earlier-chosen 2 3 4 5 6 7 8 9 10
expect 0 "it reads the snapshots of a chosen --keep" "$old" backup --verify earlier-chosen

# --- a full disk ------------------------------------------------------------------------------------------------------

mkdir small
if ! mount -t tmpfs -o size=11M small small 2>/dev/null; then
    echo 'skip: a small disk needs root'
    exit 0
fi

back_up_dump() { # DAY SIZE [OPTION...]
    local day="$1"
    random_file dump "$2"
    shift 2
    shoal 1 put -q dump photos/dump && on_day "$day" "$@" small/backup
}

for day in $(seq 10); do
    must back_up_dump "$day" 1000000
done
expect 0 "a backup that fills the disk" back_up_dump 11 2000000
said_once 'note: the disk is full' "its report" stderr
has_snapshots "the oldest snapshot has yielded" small/backup "$(seq -s ' ' 2 11)"
expect 0 "a larger one" back_up_dump 12 2000000
has_snapshots "as many as needed have yielded" small/backup "$(seq -s ' ' 4 12)"
expect 0 "the others are intact" "$SHOAL" backup --verify small/backup
expect 1 "a chosen number does not yield" back_up_dump 13 1500000 --keep 12
has_snapshots "so all stay" small/backup "$(seq -s ' ' 4 12)"
expect 1 "a file that can never fit" back_up_dump 13 12000000
has_snapshots "the newest 7 do not yield" small/backup "$(seq -s ' ' 6 12)"
grep -q 'a lower --keep deletes' stderr || fail "no remedy: $(cat stderr)"

# A large catalogue needs temporary files.
rm -r small/backup
mount -o remount,size=24M small
must shoal 1 bucket create tree layout=fs
must put_text 1 tree/file text
for day in $(seq 22); do
    must back_up_dump "$day" 1000000
done
for key in $(seq 150); do
    head -c 30000 /dev/urandom | must shoal 1 kv put large "$key"
done
expect 0 "a catalogue that fills the disk" on_day 23 small/backup
expect 0 "its snapshot is intact" "$SHOAL" backup --verify small/backup
tail -n 1 stdout | grep -q 'keys 150,' || fail "it has: $(tail -n 1 stdout)"
must shoal 1 space rm --all large

# Small files are in packs, which must be rewritten to free space.
rm -r small/backup
mount -o remount,size=9M small
must shoal 1 rm photos/dump
mkdir files
for day in $(seq 20); do
    head -c 600000 /dev/urandom | split -b 3000 -d -a 3 - files/
    head -c 60000 /dev/urandom | split -b 3000 -d -a 3 - "files/$day-"
    must shoal 1 sync files photos/files/
    must on_day "$day" small/backup
done
[ ! -e small/backup/snapshots/00000001 ] || fail "small files have not filled the disk"
[ -e small/backup/snapshots/00000013 ] || fail "all daily snapshots have yielded"
expect 0 "nightly backups of small files to a full disk" "$SHOAL" backup --verify small/backup
