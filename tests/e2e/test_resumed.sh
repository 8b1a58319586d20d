#!/bin/sh
# A put that was interrupted is put again: what had arrived is not sent anew. Nor is what is stored under another name.
. "$(dirname "$0")/lib.sh"
MIB=64 SENT=40 # of which so many arrive before the interruption
FIRST=8        # are sent before it is known that they are there

metric() { # N NAME, with its labels
    "$SHOAL" metrics -d "$work/$1" | sed -n "s/^shoal_$2 //p"
}
sent_mib() { # between the nodes, as bulk
    for n in 1 2 3; do
        metric "$n" 'peer_sent_bytes_total{lane="bulk"}'
    done | awk '{ sum += $1 } END { print int(sum / 1048576) }'
}
arrived() {
    [ "$(sent_mib)" -ge $((before + 2 * SENT)) ] && [ "$(metric 1 clients_bytes)" -eq 0 ]
}

# begin_put NAME: its first part is stored, and more is to come.
begin_put() {
    before=$(sent_mib)
    mkfifo "$work/$1.pipe"
    "$SHOAL" put -d "$work/1" - "$1" <"$work/$1.pipe" 2>/dev/null &
    putting=$!
    pids="$pids $putting"
    exec 3>"$work/$1.pipe"
    head -c $((SENT * 1048576)) "$work/$1" >&3
    wait_for 60 "the first part of $1 arrives" arrived
}

# put_again NAME: it is whole, and so many MiB at least were there.
put_again() {
    before=$(sent_mib)
    put 1 "$work/$1" "$1" >"$work/said" || fail "$1 cannot be put again"
    sent=$(($(sent_mib) - before))
    there=$(sed -n "s/^stored $1: 64.0 MiB, \([0-9]*\)\.[0-9] MiB of it was there already$/\1/p" "$work/said")
    [ "${there:-0}" -ge $((SENT - 2)) ] || fail "$there MiB of $1 were there already: $(cat "$work/said")"
    [ "$sent" -le $((2 * (MIB - SENT + FIRST) + 4)) ] || fail "$sent MiB were sent to put $1 again"
    must_be_same 2 "$1" "$work/$1"
}

swarm 3 --arcs 16
for name in cut crashed; do
    random_file "$work/$name" $((MIB * 1048576))
done

begin_put cut
signal KILL "$putting"
exec 3>&-
wait "$putting" 2>/dev/null
put_again cut
ok "of a put whose client was killed, $there MiB were there already, and $sent MiB were sent"

begin_put crashed
kill_nodes 1
exec 3>&-
wait "$putting" 2>/dev/null
start 1
await_healthy 1 3
put_again crashed
ok "of a put whose node was killed, $there MiB were there already, and $sent MiB were sent"

before=$(sent_mib)
since=$(now)
put 1 "$work/cut" other --json >"$work/said" || fail "it cannot be put under another name"
took=$(($(now) - since)) sent=$(($(sent_mib) - before))
[ "$(jq .already_stored "$work/said")" -eq $((MIB * 1048576)) ] || fail "it was there, but it is not said: $(cat "$work/said")"
[ "$sent" -le $((2 * FIRST + 4)) ] || fail "$sent MiB were sent of what is there"
[ "$(metric 1 chunks_spared_bytes_total)" -gt $((MIB * 1048576)) ] || fail "what was not sent is not counted"
ok "what is there is put under another name in $took hundredths of a second, and $sent MiB are sent"

mkdir "$work/tree"
mv "$work/cut" "$work/tree"
"$SHOAL" put -d "$work/1" -r "$work/tree" >"$work/said" || fail "it cannot be put as a part of a tree"
grep -q ', 64.0 MiB of it was there already$' "$work/said" || fail "of a tree it is not said: $(cat "$work/said")"
ok "of a tree it is told, too: $(cat "$work/said")"
