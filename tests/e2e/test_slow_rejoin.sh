#!/bin/sh
# Node 3 is stopped while all members that it knows are replaced, and needs an operator: it has moved to an address that
# no member knows.
. "$(dirname "$0")/lib.sh"
. "$e2e/rejoin.sh"

# Puts the stranded directory back. It is an old copy by now, so the node also has to rebuild its replicas.
strand_again() {
    kill_nodes 3
    rm -r "${work:?}/3" "$work/3.port"
    cp -a "$work/stranded" "$work/3"
    : >"$work/3.log"
}

finds_members() { # WHAT
    wait_for 30 "$1: node 3 verifies the table" grep -q 'verified the signatures' "$work/3.log"
    await_healthy 3 3
    must_be_same 3 meanwhile "$work/file"
    ok "$1: node 3 is back"
}

strand
cp -a "$work/3" "$work/stranded"
rm "$work/3.port"
start 3 --join "$(shoal 4 invite)"
is_back 'through the ticket'
start 5

strand_again
start 3 --peer "127.0.0.1:$(cat "$work/4.port")"
finds_members --peer

strand_again
shoal 3 rescue --peer "new=127.0.0.1:$(cat "$work/4.port")" | grep -q 'requests a newer table' ||
    fail "rescue does not take the address of a member that it does not know"
start 3
finds_members 'rescue --peer'
