#!/bin/sh
# Chunks beyond the file size limit: they span several files, which survive power cuts and the loss of one file.
#
#   POWER_CUTS   the number of cuts (default 6)
#   SEED         selects the unsynced writes that a cut keeps (default 1)
# shellcheck shell=dash disable=SC2015 # the last command of such a list ends the test
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"

program=$SHOAL
seed=$((${SEED:-1} * 1000))
random_file "$work/pool" 3100000

# Only the nodes get the limit of 16 MiB.
cat >"$work/limited" <<END
#!/bin/sh
[ "\$1" != node ] || ulimit -f 32768
exec "$program" "\$@"
END
chmod +x "$work/limited"
SHOAL=$work/limited

# Each file begins elsewhere in the pool, so that no two share a chunk.
content() { # I
    tail -c +$(($1 + 1)) "$work/pool" >"$work/file"
}

store() { # N I
    content "$2"
    put "$1" "$work/file" "f/$2" 2>"$work/stderr"
}

check() { # N I...
    local node="$1" i
    shift
    for i; do
        content "$i"
        must_be_same "$node" "f/$i" "$work/file"
    done
}

files_of() { # N
    find "$work/$1/chunks" -name data.mdb ! -path '*/index/*' | wc -l
}

last_file() { # N
    { echo 0 && find "$work/$1/chunks" -name data.mdb -printf '%P\n' | grep -o '^[0-9]*'; } | sort -n | tail -n 1
}

has_format() { # N FORMAT
    grep -q "shoal store $2" "$work/$1/chunks/data.mdb"
}

# --- the fixtures ---------------------------------------------------------------------------------------------------

check_fixture() { # N
    for i in 1 2 3 4 5 6 7; do
        yes "file $i" | head -c 3000000 >"$work/file"
        must_be_same "$1" "f/$i" "$work/file"
    done
}

for format in 4 6; do
    mkdir "$work/$format"
    tar -xJf "$e2e/../compat/store$format/chunk_files.tar.xz" -C "$work/$format"
    SHOAL=$program start $format
    await_protocol "$newest_protocol" $format
    check_fixture $format
    [ "$(files_of $format)" -eq 3 ] || fail "the fixture has $(files_of $format) files"
    wait_for 60 "the store has an index" test -e "$work/$format/chunks/index/data.mdb"
    ! grep 'is corrupt' "$work/$format.log" || fail "the fixture is taken for corrupt"
    stop_node $format
    ok "a stored directory of format $format opens whole, also without a limit"
done

mkdir "$work/8"
tar -xJf "$e2e/../compat/store6/chunk_files.tar.xz" -C "$work/8"
start 8
await_protocol "$newest_protocol" 8
for i in 11 12 13 14 15 16; do
    store 8 "$i" || fail "file $i cannot be stored"
done
[ "$(files_of 8)" -gt 3 ] || fail "39 MB are in $(files_of 8) files"
wait_for 60 "the format is raised" has_format 8 8
kill_nodes 8
start 8
check_fixture 8
check 8 11 16
stop_node 8
ok "format 6 grows, and becomes 8"

shoal 5 rescue --from "$work/6" --yes >"$work/stdout" 2>&1 || fail "the rescue fails: $(cat "$work/stdout")"
SHOAL=$program start 5
check_fixture 5
stop_node 5
ok "a rescue reads through the index"

rm "$work/4/chunks/data.mdb"
run shoal 7 rescue --from "$work/4" --yes
SHOAL=$program start 7
must_be_same 7 f/7 "$work/file"
stop_node 7
ok "a rescue without the first file reads the others"

rm -r "$work/6/chunks/index"
start 6
check_fixture 6
grep -q 'the index is missing' "$work/6.log" || fail "a missing index is not reported"
stop_node 6
ok "a missing index loses nothing"

# --- a store of one file --------------------------------------------------------------------------------------------

mkdir "$work/old"
tar -xJf "$e2e/../compat/0.2.0/founded.tar.xz" -C "$work/old"
mv "$(dirname "$(find "$work/old" -name chunks)")" "$work/1"
start 1
await_protocol "$newest_protocol" 1
for i in $(seq 0 11); do
    wait_for 60 "file $i is stored" store 1 "$i"
done
[ "$(files_of 1)" -ge 3 ] || fail "36 MB are in $(files_of 1) files"
wait_for 60 "the format is raised" has_format 1 8
kill_nodes 1
start 1
# shellcheck disable=SC2046 # a list
check 1 $(seq 0 11)
ok "after the upgrade, the chunks span $(files_of 1) files"

rm -r "$work/1/chunks/1"
wait_for 60 "the node writes back a deleted file that it only reads" gone "$(pid_of 1)"
start 1
check 1 $(seq 0 11)

stop_node 1
rm -r "$work/1/chunks/1"
start 1
grep -q 'chunks/1/data.mdb .* the file is missing' "$work/1.log" || fail "a missing file is not reported"
check 1 0 11
stop_node 1
ok "a missing file is reported, and the others stay in use"

[ -z "${SANITIZE:-}" ] || exit 0 # a sanitizer must be loaded before any other library

run timeout 120 env LD_PRELOAD="$TOOLS/libother_storage.so" NO_HOLES=1 "$program" node -d "$work/6" --listen 127.0.0.1:0
grep 'can punch holes.*ZFS' "$work/stderr" || fail "a start without holes is not refused: $(cat "$work/stderr")"
ok "many files are refused on a file system without holes"

# --- power cuts -----------------------------------------------------------------------------------------------------

# A real limit would also apply to the recorder's log.
launch_recorded() { # WHERE
    export LD_PRELOAD="$TOOLS/cut_record.so $TOOLS/libother_storage.so" FILE_LIMIT=$((16 << 20))
    export CUT_ROOT="$work/2" CUT_LOG="$work/2.cut" CUT_KILL="$1"
    SHOAL=$program launch 2
    unset LD_PRELOAD CUT_ROOT CUT_LOG CUT_KILL
}

cut_and_restart() {
    wait "$(pid_of 2)" 2>/dev/null
    "$TOOLS/cut_crash" "$work/2.cut" "$work/2" "$seed" >"$work/cut.out" || fail "seed $seed: the cut failed"
    start 2
    # shellcheck disable=SC2086 # a list
    check 2 $acknowledged
    ! grep 'is corrupt' "$work/2.log" || fail "seed $seed: a cut at $where left corruption"
}

# The node dies at a change of a new file, of an older one in which it deletes, or of the index. It is the only
# replica, so nothing can repair a loss.
"$SHOAL" init -d "$work/2" --arcs 4 --replicas 1 >/dev/null || fail "init fails"
next=0 acknowledged='' cuts=0
while [ "$cuts" -lt "${POWER_CUTS:-6}" ]; do
    seed=$((seed + 1))
    files=$(($(last_file 2) + 1))
    case $((cuts % 4)) in
    0) where="chunks/$files/:$((seed * 7 % 12 + 1))" ;;
    1) where="chunks/$files/data.mdb:$((seed * 7 % 15 + 1))" ;; # five puts fill a file, with one commit or more each
    2) where="chunks/data.mdb:$((seed * 7 % 10 + 5))" ;;
    3) where="chunks/index/data.mdb:$((seed * 7 % 10 + 1))" ;;
    esac
    launch_recorded "$where"
    until_true 60 ready_or_gone 2
    while running "$(pid_of 2)"; do
        [ "$next" -lt 60 ] || fail "the node does not die at $where"
        ! store 2 "$next" || acknowledged="$acknowledged $next"
        next=$((next + 1))
        if [ $((cuts % 4)) -eq 2 ]; then
            # shellcheck disable=SC2086 # a list
            set -- $acknowledged
            shoal 2 rm --now "f/$1" >/dev/null 2>&1
            shift
            acknowledged=$*
        fi
    done
    cut_and_restart
    stop_node 2
    cuts=$((cuts + 1))
    ok "cut at $where: $(files_of 2) files hold all $(echo "$acknowledged" | wc -w) acknowledged puts"
done

store_small() {
    next=$((next + 1))
    kept=small/$next
    head -c 400000 /dev/urandom >"$work/$kept"
    put 2 "$work/$kept" "$kept" || fail "$kept cannot be stored"
}

# Fills the newest file with $fillers, and stores $kept in the next one. Any write may begin that file, so the object at
# the boundary may be in either, and is removed.
fill_file() {
    source=$(last_file 2) fillers=
    while [ "$(last_file 2)" -eq "$source" ]; do
        fillers="$fillers $kept"
        store_small
    done
    remove_each "$kept"
    store_small
}

remove_each() { # NAME...
    local name
    for name; do
        shoal 2 rm --now "$name" >/dev/null 2>&1
    done
}

# No put runs during these cuts, so only the compaction writes to the newest file.
mkdir "$work/small"
kept='' moved=''
start 2
fill_file
for moment in copy deletion; do
    seed=$((seed + 1))
    fill_file
    # shellcheck disable=SC2086 # a list
    set -- $fillers $moved
    moved=$1
    shift
    stop_node 2
    where="chunks/$(last_file 2)/data.mdb:$((seed % 3 + 1))"
    [ $moment = copy ] || where="chunks/$source/lock.mdb:1"
    launch_recorded "$where"
    until_true 60 ready_or_gone 2
    remove_each "$@"
    until_true 120 gone "$(pid_of 2)" || fail "the node does not die at $where: $(du -k "$work/2/chunks")"
    cut_and_restart
    remove_each "$@"
    wait_for 120 "the sparse file is deleted" test ! -e "$work/2/chunks/$source"
    must_be_same 2 "$moved" "$work/$moved"
    must_be_same 2 "$kept" "$work/$kept"
    ok "cut at the $moment of a sparse file: its compaction continues, and loses nothing"
done
