#!/bin/sh
# A server is restored from an old copy and restarted twice while its laptop is away, so each has files that the other
# lacks. The laptop refuses it, and a rescue names every file that it leaves behind.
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
wait_for 60 "a passive server" grep -q 'keeps its data and stays passive' "$work/1.log"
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
