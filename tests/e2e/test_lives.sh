#!/bin/sh
# A promise is remembered by others, too: an old copy of a directory that comes back loses nothing that was
# acknowledged, whoever it meets first; and two nodes of one identity never both answer.
. "$(dirname "$0")/lib.sh"

FILES=30

# The directory lies still meanwhile.
copy_of() { # N NAME
    rm -rf "$work/copy.$2"
    cp -a "$work/$1" "$work/copy.$2"
}

put_back() { # N NAME
    rm -rf "${work:?}/$1"
    cp -a "$work/copy.$2" "$work/$1"
}

# The same directory at the same place, as a disk has it that forgot its newest writes: nothing is made anew.
roll_back() { # N NAME
    (cd "$work/copy.$2" && find . -type f) | while read -r file; do
        cat "$work/copy.$2/$file" >"$work/$1/$file"
    done
}

put_some() { # N FIRST LAST
    local i=$2
    while [ "$i" -le "$3" ]; do
        put "$1" "$work/file" "kept/$i" 2>"$work/err" || {
            cat "$work/err"
            fail "file $i is not stored"
        }
        i=$((i + 1))
    done
}

# none_gone N: what is answered is not "no such file", whatever else; $found of them are read.
none_gone() {
    local i=1
    found=0
    while [ "$i" -le "$FILES" ]; do
        timeout $((3 * patience)) "$SHOAL" get -d "$work/$1" "kept/$i" - >/dev/null 2>"$work/err"
        code=$?
        [ "$code" -ne 3 ] || fail "kept/$i, which was acknowledged, is gone, asked at node $1"
        [ "$code" -ne 124 ] || break # no quorum: asking for the others takes as long
        [ "$code" -ne 0 ] || found=$((found + 1))
        i=$((i + 1))
    done
}

all_there() { # N
    none_gone "$1"
    [ "$found" -eq "$FILES" ]
}

await_all_there() { # N
    until_true 30 all_there "$1" ||
        fail "all $FILES files read through node $1: only $found, the last time; then exit status $code: $(cat "$work/err")"
}

swarm 3 --arcs 8
random_file "$work/file" 4600

# --- an old copy, beside the node that missed the writes ---------------------------------------------------------------

stop_node 1
copy_of 1 old
start 1
await_healthy 1 3
put_some 1 1 5
sleep 2
kill_nodes 3
put_some 2 6 "$FILES"
kill_nodes 1 2
put_back 1 old
launch 3
launch 1
wait_for 20 "node 1 is told that it forgot promises" grep -q 'has lost acknowledged writes, and some arcs.*other replicas are down' "$work/1.log"
none_gone 3
ok "an old copy and the node that missed the writes do not say that $FILES files are gone"
start 2
await 1 3
await_healthy 2 3
for n in 1 2 3; do
    await_all_there "$n"
done
wait_for 20 "node 1 gives up what it had" grep -q 'has lost acknowledged writes: peers saw' "$work/1.log"
ok "they are all there when the third is back, through each node, and the swarm heals by itself"

# --- a disk that forgot what it had confirmed, beside the node that has everything ---------------------------------------

kill_nodes 1
copy_of 1 recent
start 1
await_healthy 2 3
put_some 1 1 5
kill_nodes 1
roll_back 1 recent
: >"$work/1.log"
start 1
wait_for 20 "node 1 is told that it forgot promises" grep -q 'has lost acknowledged writes: peers saw' "$work/1.log"
await_healthy 2 3
for n in 1 2 3; do
    await_all_there "$n"
done
ok "a disk that forgot its newest writes heals from the others"

# --- a copy beside its original -----------------------------------------------------------------------------------------

stop_node 1
copy_of 1 twin
start 1
await_healthy 2 3
rm -rf "$work/4"
cp -a "$work/copy.twin" "$work/4"
launch 4
wait_for 30 "the copy ends" gone "$(pid_of 4)"
wait "$(pid_of 4)"
status=$?
[ "$status" -eq 1 ] || fail "a copy that gives way ends with status $status"
grep -q 'another node runs with this identity' "$work/4.log" || fail "a copy does not say why it ends"
await_healthy 1 3
! grep -q 'has lost acknowledged writes: peers saw' "$work/2.log" "$work/3.log" || fail "a neighbour was made anew"
ok "a copy that is started beside its original ends: $(sed -n 's/.*\(another node runs.*\)/\1/p' "$work/4.log" | head -n 1 | cut -c 1-90)"

# --- all directories are copies ------------------------------------------------------------------------------------------

for n in 1 2 3; do
    stop_node "$n"
done
for n in 1 2 3; do
    : >"$work/$n.log"
    mv "$work/$n" "$work/was.$n"
    cp -a "$work/was.$n" "$work/$n"
    launch "$n"
done
await 1 2 3
await_healthy 2 3
for n in 1 2 3; do
    await_all_there "$n"
    ! grep -q 'has lost acknowledged writes: peers saw' "$work/$n.log" || fail "node $n was made anew though it lacks nothing"
    wait_for 30 "node $n is at home" grep -q 'is now the active one' "$work/$n.log"
done
ok "a swarm of copies that were made while it was stopped goes on, and nothing is made anew"

# --- one bit in the last record of the journal ---------------------------------------------------------------------------

# The last byte of it that is not 0, in the file of the log that was written last.
flip_last() { # N
    local file at byte
    file=$(find "$work/$1/log" -type f -name 'wal-*' -printf '%T@ %p\n' | sort -n | tail -n 1 | cut -d ' ' -f 2)
    at=$(cmp -l "$file" /dev/zero 2>/dev/null | tail -n 1 | awk '{ print $1 - 1 }')
    byte=$(od -An -tu1 -j "$at" -N 1 "$file")
    # shellcheck disable=SC2059 # it is made here
    printf "\\$(printf '%03o' $((byte ^ 1)))" | dd of="$file" bs=1 seek="$at" conv=notrunc 2>/dev/null
}

kill_nodes 3
put 1 "$work/file" last || fail "cannot store"
kill_nodes 1
flip_last 1
launch 1
sleep 2
timeout 5 "$SHOAL" get -d "$work/2" last - >/dev/null 2>&1
[ $? -ne 3 ] || fail "a put that was acknowledged is gone with one bit of the journal"
kill_nodes 2
launch 3
sleep 3
timeout 5 "$SHOAL" get -d "$work/3" last - >/dev/null 2>&1
[ $? -ne 3 ] || fail "a put that was acknowledged is gone with one bit of the journal, beside the node that missed it"
launch 2
await 1 2 3
await_healthy 2 3
for n in 1 2 3; do
    must_be_same "$n" last "$work/file"
done
ok "a bit that changed in the last record of the journal takes nothing away"
