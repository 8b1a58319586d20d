#!/bin/sh
# Makes the fixtures in this directory: SHOAL=/path/to/8c580d7/shoal sh make.sh
#
# Both archives hold the directories 1 to 4 of a swarm with 8 arcs and 3 replicas, and a file `expected` with the
# SHA-256 and the name of each file whose write was acknowledged.
#   clean.tar.gz   All nodes were stopped with SIGTERM.
#   killed.tar.gz  Node 1 was stopped before the last writes, so it lags. The others were killed with SIGKILL, and the
#                  changes to bucket "journal" are only in their journals.
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/lib.sh
. "$here/../../e2e/lib.sh"
cd "$work" || exit 1

forget() { # NAME
    awk -v name="$1" 'substr($0, 66) != name' expected >expected.new && mv expected.new expected
}

expect_file() { # NAME FILE
    forget "$1"
    echo "$(sha256sum <"$2" | cut -c 1-64) $1" >>expected
}

store() { # NAME SIZE [TEXT]
    yes "${3:-content of $1}" | head -c "$2" >content
    shoal 2 put - "$1" <content || fail "cannot store $1"
    expect_file "$1" content
}

remove() { # NAME
    shoal 2 rm "$1" || fail "cannot remove $1"
    forget "$1"
}

pack() { # NAME
    rm -f ./?/shoal.sock
    tar -c --sparse --owner=0 --group=0 expected 1 2 3 4 | gzip -9n >"$here/$1.tar.gz" || fail "cannot write $1"
}

settled() {
    shoal 2 status --json | jq -e '.arcs.healthy == 8 and all(.members[]; .alive and .replicas > 0)' >/dev/null
}

: >expected
start 1 --arcs 8 --replicas 3 --capacity 64MiB
for n in 2 3 4; do
    join $n 1 --capacity 64MiB
done
wait_for 30 "a settled swarm" settled
long=$(printf '%01023d' 0)
store default/empty 0
store default/plain 100
store docs/heap 5000
store docs/largest-inline 32768
store docs/smallest-chunked 32769
store docs/three-chunks 2200000
store 'docs/a//b/../Köln "x"' 30
store "docs/${long}x" 40
store "docs/$long/" 41
store docs/folder/ 42
store docs/taken/ 43
store docs/taken%2F 44
store docs/overwritten 50000 first
store docs/overwritten 60 second
store docs/removed 50000
remove docs/removed
for i in $(seq 24); do
    store "many/$i" $((i * 100))
done
store journal/removed 70
store journal/overwritten 71 before
store journal/kept 72
for n in 1 2 3 4; do
    stop_node $n
done
pack clean

for n in 1 2 3 4; do
    launch $n --capacity 64MiB
done
await 1 2 3 4
stop_node 1
for i in $(seq 12); do
    store "many/$i" 150 "written while node 1 was down"
done
remove many/24

# The state is committed a moment after the journal, so the last writes run together and the kill follows at once.
yes journal-only-put | head -c 2000 >new
yes journal-only-overwrite | head -c 80 >overwritten
sleep 2 # lets every earlier write reach the state
jobs=
for request in "put new journal/new" "put overwritten journal/overwritten" "rm journal/removed"; do
    # shellcheck disable=SC2086 # a list
    shoal 2 $request &
    jobs="$jobs $!"
done
shoal 2 put --if-absent new journal/kept 2>/dev/null && fail "a conditional put was not refused"
for job in $jobs; do
    wait "$job" || fail "a last write failed"
done
kill_nodes 2 3 4
expect_file journal/new new
expect_file journal/overwritten overwritten
forget journal/removed
! grep -q journal-only ./?/meta/data.mdb || fail "the last writes reached the state before the kill: run this again"
pack killed
