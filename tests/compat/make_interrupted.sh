#!/bin/sh
# Adds the fixture `interrupted` to a set. It stores the rows that exist only while an operation is
# unfinished. Needs faketime, gdb and a program with symbols. See README.md.
#
#   SHOAL=OLD_PROGRAM TOOLS=build/dev sh tests/compat/make_interrupted.sh tests/compat/RELEASE
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../e2e/lib.sh"
e2e=$(realpath "$(dirname "$0")/../e2e")
. "$(dirname "$0")/lib.sh"
out=$(cd "${1:?the directory of the fixture set}" && pwd)
tar -xJf "$out/founded.tar.xz" -C "$work"

stores() { # N PATTERN: prints how many kinds of rows on the disk of the node match
    rm -rf "$work/copy"
    cp -a "$work/$1" "$work/copy"
    "$TOOLS/read_rows" "$work/copy" "$work/founded" 2>>"$work/read_rows.log" | grep -cE "^stored ($2)"
}

has() { # N COUNT PATTERN
    sleep 1
    [ "$(stores "$1" "$3")" -eq "$2" ]
}

# join_until N FUNCTION: runs a joining node whose event loop stops at the function. Its disk threads keep running, and
# it is killed two seconds later.
join_until() {
    gdb -q -batch -ex 'set non-stop on' -ex "break $2" -ex run -ex 'shell sleep 2' -ex kill --args \
        "$SHOAL" node -d "$work/$1" --listen "127.0.0.1:1747$1" --capacity 1GB --name "joiner$1" \
        --join "$(shoal 1 invite)" \
        >"$work/gdb.log" 2>&1
}

unpack "$out/stopped.tar.xz"
rm -r "${work:?}/2" "${work:?}/3"
shoal 1 rescue --alone --lose-coded --yes >/dev/null || fail 'the rescue fails'
echo 17471 >"$work/1.port"

# ABORTED has two forms: the unfinished upload of `stopped` is aborted after an hour, and a slow one gets a deadline.
library=$(faketime now printenv LD_PRELOAD)
LD_PRELOAD=$library FAKETIME='+0 x60' launch 1
await 1
while yes slow | head -c 1048576; do sleep 0.2; done | "$SHOAL" put -d "$work/1" - files/slow &
pids="$pids $!"
wait_for 90 'both forms of ABORTED rows' has 1 2 aborted
kill_nodes 1
ok 'ABORTED'

start 1
join_until 3 roster_run
wait_for 20 'a ROOT j row' has 1 1 'root j'
join_until 2 stage_ran
has 2 1 stage || fail 'node 2 has no STAGE rows'
stop_node 1
ok 'ROOT j and STAGE'

# OUTBOX and TXNS rows last for a few commits. Kill the node under load until it leaves all of them.
cp -a "$work/1" "$work/before"
yes churn | head -c 40000 >"$work/churn"
for attempt in $(seq 40); do
    for store in log meta chunks; do # A node in a copied directory would wait for node 2.
        find "$work/1/$store" -type f ! -name data.mdb -delete
        cp -r "$work/before/$store" "$work/1/"
    done
    start 1
    "$SHOAL" bench -d "$work/1" --clients 4 --keys 8 --spaces 8 --every 20ms --seconds 1 txn >/dev/null 2>&1 &
    for n in 1 2 3 4; do
        while put 1 "$work/churn" "churn/$n" && shoal 1 rm --now "churn/$n"; do :; done >/dev/null 2>&1 &
    done
    sleep 0.4
    kill_nodes 1
    wait
    [ "$(stores 1 'outbox|txns [id]')" -ne 3 ] || break
    [ "$attempt" -lt 40 ] || fail 'no kill left OUTBOX and TXNS rows'
done
pack "$out/interrupted.tar.xz" 1 2 3

unpack "$out/interrupted.tar.xz"
rows "$out" >"$out/interrupted.rows" || fail 'cannot read the rows'
local_rows >"$out/interrupted.local" || fail 'cannot read the LOCAL rows'
grep -q 'table aborted: reproduced' "$out/interrupted.rows" || fail 'the journal was compacted: run this again'
start_unpacked
stop_unpacked
start_unpacked
contents 1 >"$out/interrupted.contents"
ok "the fixture is in $out"
