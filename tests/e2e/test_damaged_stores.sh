#!/bin/sh
# The stores of one of three stopped nodes are damaged: cut short, a page of a tree overwritten, a record of the journal
# changed. The node starts, says what is damaged, and heals by itself; nobody gets a wrong byte, and nothing is missing.
. "$(dirname "$0")/lib.sh"

FILES=12

all_there() { # N
    local i=0
    while [ "$i" -lt "$FILES" ]; do
        must_be_same "$1" "file/$i" "$work/file.$i"
        i=$((i + 1))
    done
    must_be_same "$1" large "$work/large"
}

# after WHAT PHRASE: node 3 starts, its log says what is damaged, and it heals.
after() {
    start 3
    grep -qE "$2" "$work/3.log" || fail "$1: the log does not say so"
    await_healthy 1 3
    all_there 3
    all_there 1
    [ "$(status_json 3 '[.damage[] | objects | .found] | add > 0')" = true ] || fail "$1: status does not count it"
    ok "$1: said, and healed"
    stop_node 3
    : >"$work/3.log"
}

# A leaf of a tree, by the kind that a page's head states.
leaf_of() {
    local pages page=2
    pages=$(($(stat -c %s "$1") / 4096))
    while [ "$page" -lt "$pages" ]; do
        [ "$(od -An -tu2 -j$((page * 4096 + 10)) -N2 "$1" | tr -d ' ')" != 2 ] ||
            [ "$(od -An -tu8 -j$((page * 4096)) -N8 "$1" | tr -d ' ')" != "$page" ] || last=$page
        page=$((page + 1))
    done
    echo "$last"
}

swarm 3 --arcs 16
i=0
while [ "$i" -lt "$FILES" ]; do
    random_file "$work/file.$i" 4600
    put 1 "$work/file.$i" "file/$i" || fail "cannot store"
    i=$((i + 1))
done
random_file "$work/large" 5000000
put 2 "$work/large" large || fail "cannot store"
await_healthy 1 3
stop_node 3
: >"$work/3.log"

for store in chunks meta; do
    file=$work/3/$store/data.mdb
    truncate -s $(($(stat -c %s "$file") / 2)) "$file"
    after "$store/data.mdb cut to half its length" "$store/data.mdb is corrupt at byte [0-9]+"
    page=$(leaf_of "$file")
    dd if=/dev/urandom of="$file" bs=1 seek=$((page * 4096 + 8)) count=300 conv=notrunc status=none
    start 3
    await_healthy 1 3
    all_there 3
    stop_node 3
    : >"$work/3.log"
    ok "a page of $store/data.mdb overwritten: healed"
done

# Most of a large store is not looked at when it starts, so the damage is met in use. The leaves of the chunks are
# known by the 33 bytes of their first key. The node is paused meanwhile, or it might step from a whole leaf to a zeroed one,
# which ends it in another way.
start 3
file=$work/3/chunks/data.mdb
kill -STOP "$(pid_of 3)"
for page in $(od -An -v -tu2 -w4096 "$file" | awk '$1 == NR - 1 && $6 == 2 && $($9 / 2 + 4) == 33 {print $1}'); do
    dd if=/dev/zero of="$file" bs=4096 seek="$page" count=1 conv=notrunc status=none
done
kill -CONT "$(pid_of 3)"
! get 3 large "$work/got" 2>/dev/null || cmp -s "$work/got" "$work/large" || fail "wrong bytes from a broken tree"
wait_for 30 "a node with a broken tree ends" gone "$(pid_of 3)"
said_once 'readable data is kept' "a node with a broken tree" "$work/3.log"
[ -e "$work/3/chunks/suspect" ] || fail "the next start will not look at all of the store"
after "leaves of chunks/data.mdb zeroed under a running node" "chunks/data.mdb is corrupt at byte [0-9]+"
[ ! -e "$work/3/chunks/lost" ] || fail "every later start will report the same loss"

# The first record of the journal's file that is in use; so much is written that it is not the first of all, in which
# stands what swarm this is.
journal() {
    ls -t "$work"/3/log/wal-* | head -n 1
}

segment() {
    od -An -tu8 --endian=big -j16 -N8 "$(journal)" | tr -d ' '
}

next_segment() {
    "$SHOAL" bench write -d "$work/1" --size 30000B --clients 8 --seconds 1 >/dev/null || fail "cannot store"
    [ "$(segment)" -gt "$first" ]
}

start 3
await_healthy 1 3
first=$(segment)
wait_for 60 "the journal goes on in its next file" next_segment
await_healthy 1 3
stop_node 3
: >"$work/3.log"
file=$(journal)
dd if=/dev/urandom of="$file" bs=1 seek=$((4096 + 60)) count=8 conv=notrunc status=none
after "a record of the journal changed" "journal records fail their checksum"
start 3
await_healthy 1 3
all_there 2

# Nobody else has what a lone node holds: a record costs no more than itself, and nothing where the state has it already.
found 4 --arcs 16
i=0
while [ "$i" -lt 60 ]; do
    [ "$i" -ne 30 ] || sleep 3 # until the state has what was stored so far, on the disk
    put 4 "$work/file.$((i % FILES))" "lone/$i" || fail "cannot store"
    i=$((i + 1))
done
kill_nodes 4
printf 'damaged!' | dd of="$work/4/log/wal-0" bs=1 seek=$((15 * 4096 + 60)) conv=notrunc status=none
start 4
grep -q 'journal records fail their checksum' "$work/4.log" || fail "a lone node does not say that it is damaged"
while [ "$i" -gt 0 ]; do
    i=$((i - 1))
    must_be_same 4 "lone/$i" "$work/file.$((i % FILES))"
done
ok "a lone node lost a record of what its state holds, and no file"
