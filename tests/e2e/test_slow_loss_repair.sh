#!/bin/sh
# `rescue --repair` gives up names. Their copies and chunks stay until the loss is accepted, and other buckets go on.
# shellcheck source=tests/e2e/loss_lib.sh
. "$(dirname "$0")/loss_lib.sh"

# In a file's row, the id of its version precedes its size.
spoil_name() { # VERSION
    python3 - "$1" <<'END' || fail "no row of $1"
import sys
with open("1/meta/data.mdb", "r+b") as file:
    data, row = file.read(), bytes.fromhex("50" + sys.argv[1] + "1a")
    assert row in data
    file.seek(0)
    file.write(data.replace(row, row[:-1] + bytes([row[-1] ^ 1])))
END
}

found 1 --arcs 4 --replicas 1
create_buckets
store early 100
must shoal 1 sync in/plain intact/
must nightly intact
mv nightly/intact intact
copy_all
for bucket in plain coded private; do
    stat_json 1 "$bucket/early-large" .version
done >doomed
stop 1
start 1
stop 1
while read -r version; do
    spoil_name "$version"
done <doomed

expect 0 'the repair' shoal 1 rescue --repair --yes
start 1
wait_for 60 'the verdict ok' says 1 0 '^ok'
records 'event   repair, .*' 'file    plain/early-large' 'file    coded/early-large' 'file    private/early-large'
expect 0 'lost has no unreadable file' shoal 1 lost
grep -q plain/early-large stderr || fail "lost has no note: $(cat stderr)"
must shoal 1 rm intact/early-1
expect 0 'another bucket goes on' shoal 1 sync --delete --back intact intact/
[ ! -e intact/early-1 ] || fail 'its deletion is held'

stop 1
python3 "$e2e/lmdb_pages.py" 1/meta/data.mdb hard | awk '$1 == "hard" && $2 == "leaf" { print $3 }' >pages
while read -r offset; do
    if dd if=1/meta/data.mdb bs=4096 skip=$((offset / 4096)) count=1 status=none | grep -qa early-50; then
        dd if=/dev/zero of=1/meta/data.mdb bs=4096 seek=$((offset / 4096)) count=1 conv=notrunc status=none
    fi
done <pages
expect 0 'a second repair, of the file system' shoal 1 rescue --repair --yes
start 1
records 'bucket  tree.*' 'file    plain/early-large'
run shoal 1 rm -r --now tree/lost+found/
start_mirrors
check_holds 3
check_acceptance
