#!/bin/sh
# Backs up five nodes under write load, destroys them and restores to three. Both commands are killed once, and each kind
# of file in the backup is damaged.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
b=$work/backup
moves=300

swarm 5 --arcs 32
fill_swarm 1
describe_swarm 1 >"$work/before"
mkdir "$work/tree" "$work/moving"
head -c $((2000 * 8192)) /dev/urandom | split -b 8192 -d -a 4 - "$work/tree/"
random_file "$work/tree/large" $((48 << 20))
seq "$moves" | split -l 1 -d -a 3 - "$work/moving/"
for bucket in data from into hot; do
    must shoal 1 bucket create "$bucket" versions=0
done
must shoal 1 put -r "$work/tree" data/tree/
must shoal 1 put -r "$work/moving" into/z/

kill_when() { # WHAT CONDITION COMMAND...
    what=$1 condition=$2
    shift 2
    "$@" >/dev/null 2>&1 &
    victim=$!
    pids="$pids $victim"
    wait_for 120 "$what" "$condition"
    signal KILL "$victim"
    wait "$victim" 2>/dev/null
    [ $? -eq 137 ] || fail "$what: the command ended before it was killed"
}

has_saved_some() {
    [ -f "$b/progress" ] && [ "$(wc -l <"$b/progress")" -ge 20 ]
}

# --- incremental backups --------------------------------------------------------------------------------------------

kill_when "the first backup" has_saved_some "$SHOAL" backup -d "$work/2" "$b"
refused 3 'no complete backup' "an interrupted first backup is no backup" "$SHOAL" backup --verify "$b"
# As after a power cut, a block that the journal lists is torn.
torn=$(grep -m 1 'data/tree/[0-9]' "$b/progress" | cut -f 2 | jq -r '.versions[0].blocks[0]')
flip_block "$b" "$torn" || fail "tearing a block"
expect 0 "it resumes" shoal 2 backup --json "$b"
total=$(result .bytes)
large_block=$(find "$b/blocks" -type f -size +64k -printf '%f\n' | head -n 1)
[ "$(result '.read_bytes < .bytes')" = true ] || fail "it has read everything again: $(cat "$work/stdout")"

for i in $(seq -f %04g 50 100 1999); do
    random_file "$work/tree/$i" 8192
done
head -c $(((48 << 20) / 100)) /dev/urandom | dd of="$work/tree/large" bs=1M seek=20 conv=notrunc status=none
must shoal 1 sync "$work/tree" data/tree/
expect 0 "a backup after 1 % of the small files and 1 % of the large one have changed" shoal 2 backup --json "$b"
written=$(result .written_bytes)
echo "      it wrote $written of $total bytes: $(result ".written_bytes * 10000 / $total | round / 100") %"
[ "$written" -lt $((total / 20)) ] || fail "it is not incremental" # the two blocks at the ends have a random size

# --- under load -----------------------------------------------------------------------------------------------------

write_files() {
    i=0
    while [ ! -f "$work/stop" ]; do
        i=$((i + 1))
        put_text 3 "data/load/$i" "$i" && shoal 3 kv put load "key$i" "$i" >/dev/null && echo "$i" >>"$work/acknowledged"
    done
}
replace_file() {
    while [ ! -f "$work/stop" ]; do
        head -c 2000000 /dev/urandom | shoal 4 put - hot/file >/dev/null
    done
}
move_files() { # to names that are listed earlier
    for i in $(seq -f %03g 0 $((moves - 1))); do
        [ -f "$work/stop" ] || shoal 5 mv "into/z/$i" "from/a/$i" >/dev/null
    done
}
has_load() {
    [ -f "$work/acknowledged" ] && [ "$(wc -l <"$work/acknowledged")" -ge 10 ]
}

mkdir "$work/more"
head -c $((500 * 8192)) /dev/urandom | split -b 8192 -d -a 4 - "$work/more/"
random_file "$work/more/large" $((32 << 20))
must shoal 1 put -r "$work/more" data/more/
must put_text 1 hot/file first
kill_when "a later backup" has_saved_some "$SHOAL" backup -d "$work/2" "$b"
expect 0 "an interrupted backup leaves the earlier ones intact" "$SHOAL" backup --verify --json "$b"
[ "$(result '.snapshots | length')" = 2 ] || fail "the snapshots: $(cat "$work/stdout")"

writers=
for writer in write_files replace_file move_files; do
    "$writer" &
    writers="$writers $!"
done
pids="$pids $writers"
wait_for 60 "the load" has_load
cp "$work/acknowledged" "$work/required"
expect 0 "a backup while files are written, replaced and moved" shoal 2 backup "$b"
touch "$work/stop"
# shellcheck disable=SC2086 # a list
wait $writers
token=$(shoal 1 lock acquire writer) || fail "acquiring a lock after the backup"

# --- damage ---------------------------------------------------------------------------------------------------------

detects() { # WHAT PHRASE FILE OFFSET
    flip_byte "$3" "$4"
    expect 1 "verification finds $1" "$SHOAL" backup --verify "$b"
    grep -q "$2" "$work/stderr" || fail "it should report '$2': $(cat "$work/stderr")"
    flip_byte "$3" "$4"
}
detects_block() { # WHAT PHRASE DIGEST
    # shellcheck disable=SC2046 # two words
    detects "$1" "$2" $(place_of "$b" "$3")
}
forget_block() { # DIGEST of a small one
    sed -i "/^$1 /d" "$b"/packs/*.index
}
newest=$b/snapshots/00000003
detects "a corrupt header" 'shoal-backup is missing or corrupt' "$b/shoal-backup" 70
detects "a corrupt snapshot" '00000003 is corrupt' "$newest" 70
detects_block "a corrupt catalogue" 'catalogue of snapshot 3' "$(cut -d ' ' -f 2- "$newest" | jq -r '.catalog | flatten[-1]')"
detects_block "a corrupt block in a pack" 'data/tree/0001' "$(digest_of "$work/tree/0001")"
# This block is from the second backup. One from the first may be the torn block, which two indexes list.
index=$(grep -Hb -m 1 "^$(digest_of "$work/tree/0050")" "$b"/packs/*.index)
detects "a corrupt index" 'data/tree/0050.*missing' "${index%%:*}" "$(echo "$index" | cut -d : -f 2)"
detects_block "a corrupt large block" 'blocks/.*: corrupt' "$large_block"

cp -a "$b" "$work/repaired"
b=$work/repaired
flip_byte "$b/shoal-backup" 70
flip_block "$b" "$(digest_of "$work/tree/0001")"
forget_block "$(digest_of "$work/tree/0002")"
echo garbage >"$b/progress"
expect 0 "a full backup into a damaged directory" shoal 2 backup --full "$b"
expect 0 "has repaired it" "$SHOAL" backup --verify "$b"
b=$work/backup

# --- restore --------------------------------------------------------------------------------------------------------

kill_nodes 1 2 3 4 5
rm -r "$work"/[1-5] "$work"/[1-5].port "$work"/[1-5].pid
swarm 3 --arcs 16

has_restored_some() {
    shoal 2 stat data/more/0000 >/dev/null 2>&1
}
kill_when "the restore" has_restored_some "$SHOAL" restore -d "$work/1" "$b"
refused 4 'unfinished restore' "another snapshot meanwhile" shoal 1 restore --snapshot 1 "$b"
refused 4 'unfinished restore' "a backup meanwhile" shoal 1 backup "$work/partial"
block=$(digest_of "$work/tree/1999")
flip_block "$b" "$block"
expect 1 "a restore does not store a corrupt block" shoal 3 restore "$b"
expect 3 "so its file is missing" shoal 1 stat data/tree/1999
flip_block "$b" "$block"
expect 0 "the restore resumes" shoal 3 restore --json "$b"
[ "$(result '.resumed and .sent_bytes < 100000')" = true ] || fail "it has sent files again: $(cat "$work/stdout")"

must shoal 2 get -r data/ "$work/data"
diff -r "$work/tree" "$work/data/tree" || fail "files differ"
diff -r "$work/more" "$work/data/more" || fail "files differ"
while read -r i; do
    [ "$(cat "$work/data/load/$i") $(shoal 2 kv get load "key$i")" = "$i $i" ] || fail "acknowledged write $i is missing"
done <"$work/required"
must shoal 2 stat hot/file
found=$({ shoal 2 ls -r from/ && shoal 2 ls -r into/; } | grep -o '[0-9]*$' | sort -u | wc -l)
[ "$found" -eq "$moves" ] || fail "$found of $moves moving files are there"
describe_swarm 2 | grep -vE '"name":"(data|from|into|hot)"' | diff "$work/before" - || fail "the restored swarm differs"
ok "everything that was acknowledged before the backup is there"
check_fences 2 "$token"

kill_nodes 1 2 3
found 6 --arcs 16 --replicas 1
forget_block "$block"
expect 7 "--skip-corrupt finishes without a lost block" shoal 6 restore --json --skip-corrupt --snapshot 1 "$b"
[ "$(result .corrupt_versions)" = 1 ] || fail "its result: $(cat "$work/stdout")"
must_be_same 6 data/tree/1998 "$work/tree/1998"
