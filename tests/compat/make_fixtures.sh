#!/bin/sh
# Makes the fixtures of one release, with the program of that release. See README.md.
#
#   SHOAL=PROGRAM sh tests/compat/make_fixtures.sh tests/compat/RELEASE
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../e2e")
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/clients_lib.sh"
out=$(mkdir -p "${1:?the directory of the fixture set}" && cd "$1" && pwd)

must() { # COMMAND [ARGUMENT...]: through node 1
    shoal 1 "$@" >"$work/must" || fail "shoal $*"
}

store_files() {
    mkdir -p "$work/tree/empty-directory"
    printf 'hello\n' >"$work/tree/small"
    : >"$work/tree/empty"
    text heap 20000 >"$work/tree/heap"
    text chunks 2200000 >"$work/tree/chunks"
    ln -s small "$work/tree/link"
    chmod 750 "$work/tree/heap"
    must put -r "$work/tree" files/tree/
    must put --meta content-type=text/plain "$work/tree/small" "files/Köln und 東京"
    must put "$work/tree/small" "files/$(text long 600 | tr '\n' -)"
    must cp files/tree/chunks files/copy
    must compose files/composed files/tree/chunks files/tree/small files/tree/heap
    must cp files/tree/small files/before-move
    must mv files/before-move other/after-move
    must bucket create kept versions=5 keep=forever files=1000 size=1GB
    text first 50000 | must put - kept/replaced
    text second 10 | must put - kept/replaced
    text third 10 | must put - kept/replaced
    text removed 10 | must put - kept/removed
    must rm kept/removed
    text dropped 50000 | must put - files/dropped
    must rm --now files/dropped
}

store_spaces() {
    must kv put config color red
    must kv put config color blue --id once
    must kv put config gone soon
    must kv rm config gone
    must space set config size=1MiB
    must kv put leased key value --lease 24h
    must counter add visits 41
    must counter add visits
    must queue push jobs first
    must queue push jobs second
    echo '{"space": "bank", "then": [{"add": "anna", "by": 10}, {"space": "config", "put": "paid", "value": "yes"},
        {"file": "files/receipt", "text": "paid"}]}' | must txn
    must lock guard -- true
    # shellcheck disable=SC2016 # expanded by the inner shell
    must lock guard -- sh -c 'echo fenced | "$0" put -d "$1" --fence "guard:$SHOAL_FENCE" - files/fenced' "$SHOAL" "$work/1"
    must invite --expires 7d --uses 2
    must set 2 name=second zone=cellar capacity=2GB
    must scrub --now
    must upgrade hold
    must upgrade resume
}

store_records() {
    export XDG_CONFIG_HOME="$work/config" SHOAL_JOB_KEY="$work/job.key"
    must invite --client --name reader --allow read --prefix files/tree/
    "$SHOAL" login <"$work/must" >/dev/null || fail "shoal login"
    must key new app --create-buckets
    must key allow app --read files
    must key deny app files/tree/
    "$SHOAL" job key >/dev/null 2>&1 || fail "shoal job key"
    must job add worker --count 2 --on nowhere --env COLOR=blue --in files/tree/small --memory 64MiB -- echo 'two words'
}

# Owners, extended attributes, hard links, holes and a name that is not UTF-8.
store_metadata() {
    local tree=$work/metadata
    mkdir -p "$tree/directory"
    echo escaped >"$tree/$(printf 'K\366ln 100%%')"
    echo linked >"$tree/owned"
    ln "$tree/owned" "$tree/directory/linked"
    ln -s owned "$tree/symlink"
    truncate -s 3M "$tree/sparse"
    echo data | dd of="$tree/sparse" bs=4096 seek=300 conv=notrunc status=none
    chown -h 1234:5678 "$tree/owned" "$tree/directory" "$tree/symlink" || fail 'run this script as root'
    chmod 640 "$tree/owned"
    setfattr -n user.note -v 0x00ff0a "$tree/owned" "$tree/directory" || fail 'cannot set an extended attribute'
    must put -r "$tree" metadata/tree/
    tree_listing "$tree" >"$out/stopped.tree"
}

has_coded_chunk() {
    [ "$(status_json 1 .coded.chunks)" = 1 ]
}

store_kinds() {
    must bandwidth --upload 900MB --background 800MB --priority background
    must bucket create coded class=coded
    text coded 140000 | must put - coded/file
    wait_for 60 "the coding" has_coded_chunk
    must bucket create tree layout=fs
    text moved 10 | must put - files/into-tree
    must mv files/into-tree tree/moved
}

store_etcd_keys() { # KIND...
    local kind
    start_etcd 1
    for kind; do
        etcd kv/put "{\"key\": \"$(etcd_key "$kind")\", \"value\": \"$(etcd_value "$kind")\"}" >/dev/null
    done
    etcd lease/grant '{"ID": 7, "TTL": 9000000000}' >/dev/null # This TTL needs a large transaction.
    etcd kv/put "{\"key\": \"$(printf leased | base64)\", \"lease\": 7}" >/dev/null
    stop_node etcd
}

# Leaves a conflict of a merge in the swarm, and a backup that has been restored once.
store_backups() {
    text saved 10 | must put - merged/file
    must backup "$work/backup"
    text present 10 | must put - merged/file
    must restore --merge "$work/backup"
    restore_swarm 4
    era_of 4 >"$work/restored-era"
    stop_node 4
}

# The mirror of held/ holds back the deletion of five files, of which four have returned.
store_mirrors() {
    local file
    for file in followed/file halted/file held/1 held/2 held/3 held/4 held/5; do
        text mirrored 10 | must put - "sources/$file"
    done
    start_mirror followed
    wait_for 60 "the mirror's copy" are_mirrored followed/file
    stop_node mirror
    start_mirror halted
    wait_for 60 "the mirror's copy" are_mirrored halted/file
    stop_node mirror
    start_mirror held
    wait_for 60 "the mirror's copy" are_mirrored held/1 held/2 held/3 held/4 held/5
    stop_node mirror
    must rm -r --now sources/held/
    start_mirror held
    wait_for 60 "the hold" grep -q "is held back" "$work/mirror.log"
    stop_node mirror
    for file in 1 2 3 4; do
        text mirrored 10 | must put - "sources/held/$file"
    done
}

abandons_others() {
    shoal 1 abandon --yes 2 3 >/dev/null 2>&1
}

has_key() { # SPACE KEY
    shoal 1 kv get "$1" "$2" >/dev/null 2>&1
}

start_founded() {
    rm -r "${work:?}/1"
    cp -a "$work/founded" "$work/1"
    start 1 --capacity 1GB
}

# Once the store no longer reports its lost record, only the LOCAL row shows the loss.
is_settled() {
    rm -rf "$work/copy"
    cp -a "$work/1" "$work/copy" && "$TOOLS/read_rows" "$work/copy" 2>/dev/null | grep -q '^journal loss'
}

# Fixed ports below the ephemeral range: no test listens where a fixture first looks for its peers.
for n in 1 2 3; do
    echo "1746$n" >"$work/$n.port"
done
must init --arcs 4
cp -a "$work/1" "$work/founded"
pack "$out/founded.tar.xz" founded
start 1 --capacity 1GB --name first
join 2 1 --capacity 1GB --name two
join 3 1 --capacity 1GB --name third
await_healthy 1 3
store_files
store_metadata
store_spaces
store_records
store_kinds
store_etcd_keys long-a # Large values would make the node compact its log, which read_rows replays.
store_backups
store_mirrors
# An upload that never ends leaves pending references.
mkfifo "$work/upload"
"$SHOAL" put -d "$work/1" - files/unfinished <"$work/upload" 2>/dev/null &
upload=$!
pids="$pids $upload"
exec 3>"$work/upload"
text unfinished 20000000 >&3
signal TERM "$upload"
wait "$upload" 2>/dev/null
exec 3>&-
sleep 2 # Lets the node record that the chunks are kept for a retry.
nodes='1 2 3'
stop_unpacked
pack "$out/stopped.tar.xz" 1 2 3

for n in 1 2 3; do launch "$n"; done
await 1 2 3
await_healthy 1 3

# Work in flight leaves rows that otherwise exist only for a moment: TXNS and OUTBOX.
text churn 40000 >"$work/churn"
"$SHOAL" bench -d "$work/2" --clients 4 --keys 8 --spaces 8 --every 100ms --seconds 60 txn >/dev/null 2>&1 &
load=$!
while put 3 "$work/churn" churn/a && shoal 3 mv churn/a churn/b && shoal 3 rm --now churn/b; do
    sleep 0.05
done >/dev/null 2>&1 &
load="$load $!"
pids="$pids $load"
sleep 0.5
# The last writes are acknowledged just before the kill, so that only the journals hold them.
text late 50000 | must put - files/late-chunk
must cp files/late-chunk files/late-dropped
must mv files/late-dropped other/late-moved
must kv put config late yes
text last 10 | must put - files/last
kill_nodes 1 2 3
# shellcheck disable=SC2086 # a list
signal KILL $load
pack "$out/killed.tar.xz" 1 2 3
for n in 1 2 3; do launch "$n"; done
await 1 2 3
await_healthy 1 3
contents 1 >"$out/killed.contents"
records 1 >"$out/killed.records"
stop_unpacked

unpack "$out/stopped.tar.xz"
mv "$work/1" "$work/survivor"
must rescue --from "$work/survivor" --yes
pack "$out/rescuing.tar.xz" 1

unpack "$out/stopped.tar.xz"
echo 17461 >"$work/1.port"
launch 1
wait_for 120 "the consent to a rescue" abandons_others
wait_for 120 "the end of the rescue" lists_lost_file
must key review --yes
nodes=1
stop_unpacked
pack "$out/abandoned.tar.xz" 1

# A mirror halts if it has missed the record of the loss.
start 1
must lost --accept
start_mirror halted
wait_for 60 "the halt" grep -q -e --source-id "$work/mirror.log"
stop_node mirror
stop_unpacked

start_founded
# shellcheck disable=SC2086 # a list
store_etcd_keys $ETCD_KINDS
must backup --space etcd "$work/backup-space"
stop_unpacked
pack "$out/etcd.tar.xz" 1
pack "$out/clients.tar.xz" backup backup-space restored-era state-home

start_founded
must bucket create published public=yes expire=7d
must service register gone 127.0.0.1:1 --check tcp --every 100ms --remove-after 1s
wait_for 60 "the record of the removal" has_key service-removals gone
# shellcheck disable=SC2016 # expanded by the check's shell
(cd / && PATH=/usr/bin:/bin && must service register kept 127.0.0.1:1 --check 'test "$IS_REPAIRED"' --every 100ms --remove-after never)
signal KILL "$(pgrep -of "$work/1 .*register kept")" # The process that runs the checks outlives its node.
stop_unpacked
pack "$out/rules.tar.xz" 1

start_founded
echo the-last-record | must put - files/last
kill_nodes 1
journal=$(grep -l the-last-record "$work"/1/log/wal-*)
offset=$(grep -abo the-last-record "$journal" | cut -d: -f1)
printf corrupt | dd of="$journal" bs=1 seek="$offset" conv=notrunc status=none
start 1
must put "$work/tree/small" files/later
wait_for 60 "the record of the loss" is_settled
stop_unpacked
pack "$out/truncated.tar.xz" 1
must rescue --repair --yes
pack "$out/repaired.tar.xz" 1

for name in stopped killed rescuing abandoned truncated repaired; do
    unpack "$out/$name.tar.xz"
    rows "$out" >"$out/$name.rows" || fail "cannot read the rows of $name"
    local_rows >"$out/$name.local" || fail "cannot read the LOCAL rows of $name"
    ! grep DIFFERS "$out/$name.rows" "$out/$name.local" || fail "read_rows does not reproduce these tables"
done
for name in stopped killed abandoned; do
    grep -q '^table names: reproduced' "$out/$name.rows" || fail "a log of $name is compacted: store less, or run this again"
done
grep -q 'unapplied [1-9]' "$out/killed.rows" || fail "the killed nodes had applied every entry: run this again"
ok "the fixtures are in $out"
