#!/bin/sh
# Wall clocks that are wrong by a day or by years, on real nodes: who leads, what files are dated, who may join, and what
# is said about it. The clocks are those of libfaketime, which leaves monotonic ones alone.
# Its "fix" for them lets every timed wait end at once, so that each node would keep a processor busy.
. "$(dirname "$0")/lib.sh"

faketime_library=$(find /usr/lib* -name libfaketimeMT.so.1 2>/dev/null | head -n 1)
[ -n "$faketime_library" ] || fail "libfaketime is not installed"
ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0

real=$SHOAL
cat >"$work/clocked" <<EOF
#!/bin/sh
LD_PRELOAD=$faketime_library FAKETIME_TIMESTAMP_FILE=\$CLOCK_FILE FAKETIME_NO_CACHE=1 \
FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 exec "$real" "\$@"
EOF
chmod +x "$work/clocked"

set_clock() { # N OFFSET: +400d, -1d, +0
    printf '%s\n' "$2" >"$work/$1.clock.new"
    mv "$work/$1.clock.new" "$work/$1.clock"
}

# start_clocked N OFFSET [ARGUMENT...]
start_clocked() {
    local node=$1
    set_clock "$node" "$2"
    shift 2
    export CLOCK_FILE="$work/$node.clock"
    SHOAL=$work/clocked
    launch "$node" "$@"
    SHOAL=$real
    await "$node"
}

leads() { # N VIA: how many arcs
    status_json "$2" ".members[] | select(.node == $(cat "$work/$1.number")) | .leaders"
}

leads_none() {
    [ "$(leads "$1" "$2")" = 0 ]
}

leads_some() {
    [ "$(leads "$1" "$2")" -gt 0 ]
}

date_of() { # N NAME: as ls shows it, to the day
    "$SHOAL" ls -d "$work/$1" -l "$2" | grep -o '[0-9]\{4\}-[0-9][0-9]-[0-9][0-9]' | head -n 1
}

days_around() { # today's date, or its neighbours: the test may run at midnight
    date -u -d "@$(($(date +%s) - 600))" +%F
    date -u -d "@$(($(date +%s) + 600))" +%F
}

must_be_today() { # N NAME
    days_around | grep -qx "$(date_of "$1" "$2")" || fail "$2 is dated $(date_of "$1" "$2") by node $1"
}

"$SHOAL" init -d "$work/1" --arcs 64 >/dev/null || fail "no swarm is founded"
start_clocked 1 +0
status_json 1 .self >"$work/1.number"
for node in 2 3; do
    start_clocked "$node" +0 --join "$("$SHOAL" invite -d "$work/1")"
    status_json "$node" .self >"$work/$node.number"
done
await_healthy 1 3
random_file "$work/file" 5000
ok "three nodes, all clocks right"

# --- the case: 400 days ahead for half a minute, while it leads everything there is ---------------------------------

wait_for 30 "node 1 leads" leads_some 1 2
set_clock 1 +400d
for i in 1 2 3 4 5 6 7 8; do
    put 1 "$work/file" "ahead/$i" || fail "a put fails while a clock is ahead"
    "$SHOAL" invite -d "$work/1" >"$work/early" || fail "no ticket while a clock is ahead"
done
wait_for 30 "the node says that its clock is wrong" grep -q 'machine.s clock is 400 days ahead' "$work/1.log"
wait_for 30 "others lead" leads_none 1 2
ok "a node 400 days ahead leads nothing, and says so"
[ "$(status_json 2 '[.members[] | select(.clock_off) | .node] | join(" ")')" = "$(cat "$work/1.number")" ] ||
    fail "status does not name the clock that is wrong"
"$SHOAL" status -d "$work/3" | grep -q 'its clock is 400 days ahead' || fail "status says nothing about the clock"
for node in 1 2 3; do
    put "$node" "$work/file" "beside/$node" || fail "a put fails"
    must_be_today "$node" "beside/$node"
    must_be_today "$node" "ahead/1"
done
ok "files are dated by the clocks of the majority"
set_clock 1 +0
wait_for 30 "the node says that its clock is right" grep -q 'agrees with the other members again' "$work/1.log"
wait_for 60 "node 1 leads again" leads_some 1 2
for node in 1 2 3; do
    "$SHOAL" invite -d "$work/$node" >"$work/ticket.$node" || fail "no ticket by node $node when all clocks are right"
done
start_clocked 4 +0 --join "$(cat "$work/ticket.1")"
ok "with all clocks right again there are tickets, and they are good"

# --- guests and members a day off, either way ------------------------------------------------------------------------

await_healthy 1 4
start_clocked 5 +1d --join "$("$SHOAL" invite -d "$work/2")"
await_healthy 1 5
start_clocked 6 -1d --join "$("$SHOAL" invite -d "$work/5")"
await_healthy 1 6
ok "guests a day ahead and a day behind join, also by each other's tickets"
for node in 5 6; do
    put "$node" "$work/file" "off/$node" || fail "a put by a node whose clock is off fails"
    must_be_today "$node" "off/$node"
done
wait_for 30 "both say so" grep -q 'machine.s clock is 24 h ahead' "$work/5.log"
wait_for 30 "both say so" grep -q 'machine.s clock is 24 h behind' "$work/6.log"
ok "both say what is wrong with them"

# By the guest's clock it is good for another day: the swarm knows better, and the guest names its clock.
brief=$("$SHOAL" invite -d "$work/1" --expires 1s)
sleep 1.2 # it is time itself that is tested here
set_clock 7 -1d
export CLOCK_FILE="$work/7.clock"
refused 1 "expired.*clock" "an expired ticket in the hands of a guest whose clock is behind" \
    timeout 60 "$work/clocked" node -d "$work/7" --listen 127.0.0.1:0 --join "$brief"

# --- the whole swarm restarts with one clock years ahead --------------------------------------------------------------

hour=$("$SHOAL" invite -d "$work/2")
kill_nodes 1 2 3 4 5 6
set_clock 1 +1000d
for node in 1 2 3 4 5 6; do
    [ "$node" -eq 1 ] || set_clock "$node" +0
    export CLOCK_FILE="$work/$node.clock"
    SHOAL=$work/clocked
    launch "$node"
    SHOAL=$real
done
await 1 2 3 4 5 6
await_healthy 2 6
rm -rf "$work/7"
start_clocked 7 +0 --join "$hour"
ok "a ticket of an hour outlives a restart with a clock that is years ahead"
