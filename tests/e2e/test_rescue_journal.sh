#!/bin/sh
# The reports of 'shoal rescue' and 'shoal reclaim' include the changes that a crash has left only in the journal.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export TMPDIR="$work"

reports_newest() {
    for pattern in '^readable files: *2$' '^  cold/coded$' 'too few shards: 1$'; do
        grep -q "$pattern" "$work/stdout" || fail "the report lacks '$pattern': $(cat "$work/stdout")"
    done
}

has_shard() {
    shoal 3 metrics | grep -Eq '^shoal_chunks_(coded_written|swapped)_total 1$'
}

echo text >"$work/small"
random_file "$work/large" 300000
random_file "$work/coded" 300000
swarm 3 --arcs 2
expect 0 "a coded bucket is created" shoal 3 bucket create cold class=coded after=0
put 3 "$work/small" docs/removed >/dev/null || fail "cannot store"
await_healthy 3 3

# The state is written lazily. A copy of it stands for the longest delay.
signal STOP "$(pid_of 3)"
cp -a --sparse=always "$work/3/meta" "$work/meta"
signal CONT "$(pid_of 3)"
await_healthy 3 3
expect 0 "a removal" shoal 3 rm --now docs/removed
put 3 "$work/coded" cold/coded >/dev/null || fail "cannot store"
wait_for 120 "node 3 has a shard" has_shard
kill_nodes 1 # Every further change needs node 3.
put 3 "$work/small" docs/small >/dev/null || fail "cannot store"
put 3 "$work/large" docs/large >/dev/null || fail "cannot store"
expect 0 "a change of all arcs" shoal 3 bucket create last
kill_nodes 2 3
rm -r "$work/3/meta"
mv "$work/meta" "$work/3/meta"

refused 1 'nothing was changed' "--from" shoal 4 rescue --from "$work/3"
reports_newest
refused 1 'cannot rebuild erasure-coded files' "--alone protects the newest shards" shoal 3 rescue --alone --yes
reports_newest

found 5 --arcs 2
run shoal 5 reclaim --yes --undecided "$work/3"
must_be_same 5 docs/small "$work/small"
must_be_same 5 docs/large "$work/large"
ok "reclaim finds the newest files"

expect 0 "the rescue" shoal 3 rescue --alone --lose-coded --yes
start 3
must_be_same 3 docs/small "$work/small"
must_be_same 3 docs/large "$work/large"
expect 3 "the removed file is gone" shoal 3 stat docs/removed
wait_for 30 "status reports the coded file" says 3 7 '1 file is unreadable'
