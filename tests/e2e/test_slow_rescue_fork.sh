#!/bin/sh
# A server is restored from an old copy and restarted twice while its laptop is away, so each has files that the other
# lacks. The laptop refuses it, and a rescue names every file that it leaves behind. The same holds for a majority.
. "$(dirname "$0")/lib.sh"

FILES=6

store() { # PREFIX
    for i in $(seq "$FILES"); do
        random_file "$work/$1-$i" $((i * 10000))
        put 1 "$work/$1-$i" "files/$1-$i" || fail "a put fails"
    done
    put 1 "$work/$1-1" "tree/folder/$1" || fail "a put into a file system fails"
    shoal 1 kv put app "$1" value >/dev/null || fail "cannot store a key"
}

laptop_has_all() {
    shoal 2 metrics | grep -q '^shoal_chunks_repaired_total 3$'
}

found 1 --arcs 4
join 2 1 --role part-time
shoal 1 bucket create tree layout=fs >/dev/null || fail "cannot create a file system"
echo common | put 1 - tree/common || fail "a put into a file system fails"
shoal 1 kv put app common value >/dev/null || fail "cannot store a key"
await_healthy 1 2
stop_node 1
cp -a "$work/1" "$work/backup"
start 1
store laptop
wait_for 60 "the laptop's copies" laptop_has_all
await_healthy 1 2
stop_node 2
stop_node 1

# The files keep their inodes, as after the rollback of a snapshot.
cp -a "$work/backup/." "$work/1/"
for run in first second third; do
    start 1
    store "$run"
    [ "$run" = third ] || stop_node 1
done
launch 2
wait_for 60 "a passive laptop" grep -q 'passive while the other history runs' "$work/2.log"
ok "the laptop refuses an old copy that has overtaken its counters"

kill_nodes 1 2
"$SHOAL" rescue -d "$work/3" --from "$work/1" "$work/2" --yes >"$work/report" || fail "the rescue fails"
grep -qx '  tree/folder/laptop' "$work/report" || fail "the report omits a file system: $(cat "$work/report")"
grep -qx '  app/laptop' "$work/report" || fail "the report omits a key: $(cat "$work/report")"
! grep common "$work/report" || fail "the report names data of both histories"
grep -q "^files.*left behind.*: $((FILES + 1))\$" "$work/report" || fail "a wrong count: $(cat "$work/report")"
grep -qF "shoal rescue -d OTHER_DIR --from $work/2" "$work/report" || fail "no remedy: $(cat "$work/report")"
expect 0 "the advised rescue" "$SHOAL" rescue -d "$work/4" --from "$work/2" --yes
start 3
start 4
for i in $(seq "$FILES"); do
    grep -qx "  files/laptop-$i" "$work/report" || fail "the report omits laptop-$i"
    must_be_same 3 "files/third-$i" "$work/third-$i"
    must_be_same 4 "files/laptop-$i" "$work/laptop-$i"
done
ok "a rescue names the files of the other history, and its remedy recovers them"
kill_nodes 3
stop_node 4

rm -r "$work/4/log"
expect 1 "a sole voter cannot rebuild its log" shoal 4 node --listen 127.0.0.1:0 --rebuild
expect 0 "it is repaired instead" shoal 4 rescue --repair --yes
start 4
must_be_same 4 files/laptop-1 "$work/laptop-1"
kill_nodes 4

# --- a majority is rolled back, and keeps writing -------------------------------------------------------------------

left_in() { # N: the files and keys that the report lists for this directory
    awk -v heading="left behind in $work/$1:" '/^  / { if (on) print $1; next } { on = index($0, heading) }' "$work/report"
}

store_day() { # N DAY
    for i in $(seq "$FILES"); do
        echo "$2" | put "$1" - "files/$2-$i" || fail "a put fails"
    done
    echo "$2" | put "$1" - "private/$2" || fail "an encrypted put fails"
    shoal "$1" kv put app "$2" value >/dev/null || fail "cannot store a key"
}

stop_all() {
    for n; do stop_node "$n"; done
}

export SHOAL_BUCKET_KEYS="$work/keys"
found 11 --arcs 4
join 12 11
join 13 11
await_healthy 11 3
shoal 11 bucket create --encrypt private >/dev/null 2>&1 || fail "cannot create an encrypted bucket"
echo common | put 11 - files/common || fail "a put fails"
echo removed | put 11 - files/removed || fail "a put fails"
await_healthy 11 3
stop_all 11 12 13
for n in 11 12; do cp -a "$work/$n" "$work/sunday$n"; done
for n in 11 12 13; do start "$n"; done
shoal 13 rm --now files/removed >/dev/null || fail "cannot remove a file"
store_day 13 monday
await_healthy 13 3
stop_all 11 12 13

refused 1 'nothing was changed' "a dry run with an ancestor" shoal 14 rescue --from "$work/sunday11" "$work/11" "$work/12" "$work/13"
! grep 'left behind\|lack' "$work/stdout" || fail "the report warns of an ancestor"

for n in 11 12; do
    cp -a "$work/sunday$n/." "$work/$n/"
    launch "$n"
done
await 11 12
wait_for 60 "a quorum" shoal 11 ls files/ >/dev/null
store_day 11 tuesday
stop_all 11 12
shoal 14 rescue --from "$work/11" "$work/12" "$work/13" --yes >"$work/report" || fail "the rescue fails"
grep -q 'Merge two histories' "$work/report" || fail "no remedy: $(cat "$work/report")"
! grep common "$work/report" || fail "the report names data of both histories"
start 14
for day in monday:13 tuesday:11; do
    for name in $(seq -f "files/${day%:*}-%g" "$FILES") "private/${day%:*}"; do
        shoal 14 stat "$name" >/dev/null 2>&1 || left_in "${day#*:}" | grep -qx "$name" ||
            fail "$name is dropped without a report: $(cat "$work/report")"
    done
    shoal 14 kv get app "${day%:*}" >/dev/null 2>&1 || left_in "${day#*:}" | grep -qx "app/${day%:*}" ||
        fail "a key is dropped without a report: $(cat "$work/report")"
done
ok "each file and key of two histories is kept, or listed with its directory"

expect 7 "the directories cannot be erased yet" shoal 14 reclaim "$work/11" "$work/12" "$work/13"
expect 0 "the remedy" shoal 14 reclaim --yes --undecided "$work/11" "$work/12" "$work/13"
for day in monday tuesday; do
    for name in $(seq -f "files/$day-%g" "$FILES") "private/$day"; do
        shoal 14 cat "$name" >/dev/null || fail "$name is not back"
    done
    shoal 14 kv get app "$day" >/dev/null || fail "a key is not back"
done

# --- the names of unreadable files ----------------------------------------------------------------------------------

shoal 14 bucket create tree layout=fs >/dev/null || fail "cannot create a file system"
for name in private/folder/large tree/folder/large tree/folder/removed; do
    put 14 "$work/third-$FILES" "$name" >/dev/null 2>&1 || fail "a put fails"
done
shoal 14 rm tree/folder/removed >/dev/null || fail "cannot remove a file"
stop_node 14
rm -r "$work/14/chunks"
refused 1 'nothing was changed' "a directory without chunks" shoal 15 rescue --from "$work/14"
for name in private/folder/large tree/folder/large tree/folder/removed; do
    grep -qx "  $name" "$work/stdout" || fail "$name is not named: $(cat "$work/stdout")"
done
SHOAL_BUCKET_KEYS=$work/none
run shoal 15 rescue --from "$work/14"
grep -q 'bucket private look encrypted' "$work/stdout" || fail "no word of the key: $(cat "$work/stdout")"
