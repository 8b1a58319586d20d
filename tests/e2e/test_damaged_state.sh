#!/bin/sh
# One bit of each of twelve files changes in the database of one node: no get gives a wrong byte, and the node heals. On a
# single node nothing can be mended, and nothing wrong is given out.
. "$(dirname "$0")/lib.sh"

FILES='01 02 03 04 05 06 07 08 09 10 11 12'

# Small enough to lie in the database, each with a word of its own in the middle.
for f in $FILES; do
    {
        head -c 2000 /dev/urandom | base64 | head -c 2300
        printf 'the-needle-of-%s.' "$f"
        head -c 2000 /dev/urandom | base64 | head -c 2283
    } >"$work/file$f"
    [ "$(wc -c <"$work/file$f")" -eq 4600 ] || fail "a file of another size"
done

# flip FILE OFFSET: one bit of that byte is another.
flip() {
    local byte
    byte=$(dd if="$1" bs=1 skip="$2" count=1 2>/dev/null | od -An -tu1)
    # shellcheck disable=SC2059 # an octal escape
    printf "$(printf '\\%03o' $((byte ^ 4)))" | dd of="$1" bs=1 seek="$2" count=1 conv=notrunc 2>/dev/null
}

# damage N F...: wherever the database of node N has these files, also where pages have been left behind.
damage() {
    local node=$1 offset offsets
    shift
    for f; do
        offsets=$(grep -abo "the-needle-of-$f\." "$work/$node/meta/data.mdb" | cut -d: -f1)
        [ -n "$offsets" ] || fail "file $f does not lie in the database of node $node"
        for offset in $offsets; do
            flip "$work/$node/meta/data.mdb" "$offset"
        done
    done
}

read_all() { # N
    for f in $FILES; do
        must_be_same "$1" "docs/$f" "$work/file$f"
    done
}

damage_json() { # N FILTER
    status_json "$1" ".damage.state | $2"
}

# --- one of three ---------------------------------------------------------------------------------------------------

swarm 3 --arcs 16
for f in $FILES; do
    put 1 "$work/file$f" "docs/$f" || fail "cannot store"
done
sleep 1 # what is applied is written soon
for n in 1 2 3; do
    stop_node "$n"
done
# shellcheck disable=SC2086 # a list
damage 2 $FILES
for n in 1 2 3; do
    launch "$n"
done
await 1 2 3
for n in 1 2 3; do
    read_all "$n"
done
ok "every get through every node gives what was stored"

# Whoever follows meets the damaged rows as the files are put again.
for f in $FILES; do
    put 3 "$work/file$f" "docs/$f" || fail "cannot store while one state is damaged"
done
mended() {
    [ "$(damage_json 2 '.found > 0 and .found == .mended')" = true ]
}
wait_for 60 "the state of node 2 mended" mended
await_healthy 2 3
ok "node 2 has healed: $(damage_json 2 '"\(.found) arcs were damaged, \(.mended) mended"')"
told_by_others() {
    [ "$(status_json 1 '[.members[] | select(.damage.found > 0)] | length')" = 1 ]
}
wait_for 10 "the others tell which node it was" told_by_others
grep -q 'damage: arc .* found corrupt state' "$work/2.log" || fail "the log of node 2 says nothing"
kill_nodes 1
for f in $FILES; do
    wait_for 20 "docs/$f without node 1" same 2 "docs/$f" "$work/file$f"
done
ok "what was mended serves without the node it came from"
stop_node 2
stop_node 3

# --- the only one ---------------------------------------------------------------------------------------------------

found 4 --arcs 4
for f in $FILES; do
    put 4 "$work/file$f" "docs/$f" || fail "cannot store on a single node"
done
sleep 1
stop_node 4
damage 4 01 02 03 04
start 4
for f in 01 02 03 04; do
    refused 1 'corrupt metadata in arc [0-9]* on node 1' "a damaged file of a single node is called so" \
        "$SHOAL" get -d "$work/4" "docs/$f" "$work/wrong"
done
for f in 05 06 07 08 09 10 11 12; do
    must_be_same 4 "docs/$f" "$work/file$f"
done
[ "$(damage_json 4 '.found > 0 and .mended == 0')" = true ] || fail "status does not count the damage"
ok "what is not damaged is read as ever"
expect 0 "a damaged file can be put again" put 4 "$work/file01" docs/01
must_be_same 4 docs/01 "$work/file01"
expect 0 "a damaged file can be removed" "$SHOAL" rm -d "$work/4" docs/02
stop_node 4
start 4
must_be_same 4 docs/01 "$work/file01"
refused 3 'no such file' "what was removed is gone" "$SHOAL" get -d "$work/4" docs/02 "$work/wrong"
refused 1 'corrupt' "and what is damaged stays so" "$SHOAL" get -d "$work/4" docs/03 "$work/wrong"

# A listing verifies the whole row of a tiny file, and so fails. Only the log can then supply the name.
echo the-needle-of-13. >"$work/file13"
put 4 "$work/file13" tiny/folder/13 || fail "cannot store a tiny file"
put 4 "$work/file05" tiny/other || fail "cannot store another file"
stop_node 4
damage 4 13
start 4
refused 1 'corrupt.*logs' "a listing fails at a corrupt row" "$SHOAL" ls -d "$work/4" -r tiny/
grep -qx tiny/other "$work/stdout" || fail "it omits the intact file"
grep -q 'the metadata of tiny/folder/13 is corrupt' "$work/4.log" || fail "the log does not name the file"
expect 0 "that file can be removed" "$SHOAL" rm -d "$work/4" tiny/folder/13
expect 0 "then the listing succeeds" "$SHOAL" ls -d "$work/4" -r tiny/
grep -qx tiny/other "$work/stdout" || fail "it lists: $(cat "$work/stdout")"
