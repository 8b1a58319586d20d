#!/bin/sh
# The node that leads is killed, stopped for 10 s and cut off for 10 s, in turn, FAILOVER_ROUNDS times (default 6), while
# 64 clients read and write through all three nodes, and 32 add to numbers. Whatever happens, writes go on without it
# before it is back, the histories are linearizable, and what was acknowledged can be read from every node at the end. A
# watch at each node is told each change of a paced number once. So is one of a number that rises as fast as the machine
# allows, unless it misses more changes than a space remembers: then it says that it begins anew. A command under a lock
# with the default lease runs all the time, and its rival never. The holder of another lock meets the same fault as the
# leader, and has ended before his successor begins. HISTORIES may name a directory that gets what was recorded. How long a
# fault was felt is printed, not judged:
#
#   the time from just before the fault until the first return of a successful write that was called just after it.
#
# FAILOVER_KINDS may name some of: kill stop cut. There is one arc, so every write needs its leader. Writes that were under way at the fault do not count, because their
# answers may only have been on their way; so the figure is what somebody meets who starts to write right then.
#
# Being cut off needs network namespaces, and these need root. Without, the nodes are on loopback, and it is left out.
. "$(dirname "$0")/lib.sh"

FAILOVER_ROUNDS=${FAILOVER_ROUNDS:-6}
EPISODE=3 # rounds to a history, which would get too large
KEYS=500
HOLD=1000 # hundredths of a second that a node is stopped or cut off
REMEMBERED=10000 # changes of a space
hub=shoal-$$-hub

# --- the network: each node in a namespace, all of them at a bridge in another ---------------------------------------

plug_in() { # N
    local ns=shoal-$$-$1
    ip netns add "$ns" &&
        ip -n "$hub" link add "port$1" type veth peer name eth0 netns "$ns" &&
        ip -n "$hub" link set "port$1" master bridge0 up &&
        ip -n "$ns" addr add "10.77.0.$1/24" dev eth0 &&
        ip -n "$ns" link set eth0 up &&
        ip -n "$ns" link set lo up
}

build_network() {
    [ "$(id -u)" -eq 0 ] &&
        ip netns add "$hub" &&
        ip -n "$hub" link add bridge0 type bridge &&
        ip -n "$hub" link set bridge0 up &&
        plug_in 1 && plug_in 2 && plug_in 3
}

keep_histories() {
    local file to=${HISTORIES:-}/until-round-${round:-0}
    [ -n "${HISTORIES:-}" ] && mkdir -p "$to" || return 0
    for file in history finals added fast1 fast2 fast3 paced1 paced2 paced3 tokens faults; do
        [ ! -e "$work/$file" ] || cp "$work/$file" "$to"
    done
}

at_end() {
    local n
    [ "$status" -eq 0 ] || keep_histories
    for n in 1 2 3 hub; do
        ip netns del "shoal-$$-$n" 2>/dev/null
    done
}

# In place of the one that puts nodes on loopback.
launch_inside() { # N [ARGUMENT...]
    local node=$1
    shift
    : >"$work/$node.out"
    ip netns exec "shoal-$$-$node" "$SHOAL" node -d "$work/$node" --listen "10.77.0.$node:7440" "$@" \
        </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

# --- faults ---------------------------------------------------------------------------------------------------------

# The node, of those here, that leads the arc; asked from any that knows.
find_leader() {
    local n number
    for n in 1 2 3; do
        number=$(stat_json "$n" probe '.leader // empty' 2>/dev/null)
        [ -z "$number" ] || break
    done
    for leader in 1 2 3; do
        [ "$(cat "$work/$leader.number")" != "$number" ] || return 0
    done
    return 1
}

# The same node has led for a second: leadership is not just being handed over to the node that is to have it.
steady() {
    local was=${leader:-}
    if ! find_leader || [ "$leader" != "$was" ]; then
        led_since=$(now)
        return 1
    fi
    [ $(($(now) - led_since)) -ge 100 ]
}

start_fault() { # KIND N
    case $1 in
    kill) signal KILL "$(pid_of "$2")" "$target" ;;
    stop) signal STOP "$(pid_of "$2")" "$target" ;;
    cut) ip -n "$hub" link set "port$2" down ;;
    esac
}

end_fault() { # KIND N
    case $1 in
    kill) wait "$(pid_of "$2")" 2>/dev/null; launch "$2" && await "$2" ;;
    stop) kill -CONT "$(pid_of "$2")" ;;
    cut) ip -n "$hub" link set "port$2" up ;;
    esac
}

# A stopped node takes the request and keeps it.
can_write() { # N
    timeout 5 "$SHOAL" put -d "$work/$1" "$work/probe" probe 2>/dev/null
}

# A holder that knows only the leader's node, and a successor at another one. Both write their tokens to one file.
start_rivals() {
    : >"$work/beats"
    "$SHOAL" lock -d "$work/$leader" --ttl 3s contested -- \
        sh -c 'trap "" TERM; while echo $SHOAL_FENCE; do sleep 0.05; done & wait' >>"$work/beats" 2>/dev/null &
    target=$!
    pids="$pids $target"
    wait_for 30 'a holder' test -s "$work/beats"
    "$SHOAL" lock -d "$work/$((leader % 3 + 1))" --node "$work/$(((leader + 1) % 3 + 1))" contested -- \
        sh -c 'echo $SHOAL_FENCE; sleep 0.2' >>"$work/beats" &
    successor=$!
    pids="$pids $successor"
}

end_rivals() {
    wait_for 60 'the successor to have had the lock' gone "$successor"
    wait "$successor" || fail "the successor ended with status $?"
    signal CONT "$target"
    wait_for 30 'the holder to end' gone "$target"
    cat "$work/beats" >>"$work/tokens"
    sort -nc "$work/tokens" || fail 'a holder went on beside his successor, or a token fell'
}

fault() { # KIND
    local kind=$1 before after since
    await_healthy 1 3
    leader=
    wait_for 30 'a leader that stays' steady
    start_rivals
    before=$("$TOOLS/monotonic")
    start_fault "$kind" "$leader"
    after=$("$TOOLS/monotonic")
    since=$(now)
    echo "$kind $leader $before $after" >>"$work/faults"
    wait_for 60 "a write without node $leader ($kind)" can_write $((leader % 3 + 1))
    while [ "$kind" != kill ] && [ $(($(now) - since)) -lt "$HOLD" ]; do
        sleep 0.1
    done
    end_fault "$kind" "$leader"
    await_healthy $((leader % 3 + 1)) 3
    end_rivals
}

# --- the clients ----------------------------------------------------------------------------------------------------

measuring() {
    grep -qs '"op":"read"' "$work/history"
}

start_clients() {
    rm -f "$work/history" "$work/faults" "$work/added"
    env --default-signal=INT "$SHOAL" bench mixed -d "$work/1" --node "$work/2" --node "$work/3" --clients 64 --keys "$KEYS" --size 512 \
        --seconds 3600 --timeout 10s --json --history "$work/history" >"$work/figures" 2>"$work/bench.err" &
    bench=$!
    pids="$pids $bench"
    wait_for 60 'all keys to be filled' measuring
    env --default-signal=INT "$SHOAL" bench counter -d "$work/1" --node "$work/2" --node "$work/3" --clients 32 --keys 4 \
        --seconds 3600 --timeout 10s --json --history "$work/added" >"$work/sums" 2>"$work/adders.err" &
    adders=$!
    pids="$pids $adders"
    wait_for 20 'numbers to be added to' test -s "$work/added"
    counter=$(head -n 1 "$work/added" | jq -r .key)
    counter=${counter%?}0
    watchers= pacers=
    for n in 1 2 3; do
        watch_on "$n" "$counter" "$work/fast$n" &
        watchers="$watchers $!"
        watch_on "$n" counter/paced "$work/paced$n" &
        watchers="$watchers $!"
        pace_on "$n" &
        pacers="$pacers $!"
    done
    pids="$pids $watchers $pacers"
}

# On no machine do three of these come near what a space remembers while a node is away.
pace_on() { # N
    trap exit TERM
    while sleep 0.05; do
        "$SHOAL" counter -d "$work/$1" add paced >/dev/null 2>&1
    done
}

# At the next node, when one ends, from where it was.
watch_on() { # N SPACE FILE
    local n=$(($1 - 1)) space=$2 told=$3
    : >"$told"
    trap 'kill "$watch" 2>/dev/null; exit' TERM
    while n=$((n % 3 + 1)); do
        set --
        [ ! -s "$told" ] || set -- --at "$(jq -s 'map(.until // 0) | max' "$told")"
        "$SHOAL" kv watch -d "$work/$n" "$@" "$space" >>"$told" 2>>"$work/watch.err" &
        watch=$!
        wait "$watch"
        sleep 0.2
    done
}

told_all() { # SPACE FILE: it has the last sum
    [ "$(jq -r 'select(.key) | .value' "$2" | tail -n 1)" = "$("$SHOAL" kv ls -d "$work/1" --json "$1" | jq -r '.[].value')" ]
}

check_watch() { # SPACE FILE
    wait_for 20 "the last change to be told to watch ${2##*/}" told_all "$1" "$2"
    jq -r 'if .reset then "reset" else select(.key) | .value end' "$2" | awk -v remembered="$REMEMBERED" '
        $1 == "reset" { reset = 1; next }
        last && (reset ? $1 - last <= remembered : $1 != last + 1) { print $1, "came after", last; exit 1 }
        { last = $1; reset = 0; told++ }
        END { if (told < 10) { print "hardly anything was told"; exit 1 } }' || fail "watch ${2##*/} left something out, or told it twice"
}

# An add that was acknowledged counts once, and one without an answer once at most.
check_count() { # SPACE
    local sure unknown final
    sure=$(grep -c "\"$1\".*\"result\":\"ok\"" "$work/added")
    unknown=$(grep -c "\"$1\".*\"result\":\"unknown\"" "$work/added")
    final=$(shoal 1 kv get "$1" n)
    [ "$sure" -le "$final" ] && [ "$final" -le $((sure + unknown)) ] ||
        fail "$1 is $final after $sure adds, and $unknown that may have happened"
}

# Each sum is there once, and none that was told before another add was called is greater than what came of that.
check_sums() {
    kill -INT "$adders"
    wait "$adders" || fail "the adders: $(cat "$work/adders.err")"
    # shellcheck disable=SC2086 # a list
    signal TERM $pacers && wait $pacers
    for n in 1 2 3; do
        check_watch "$counter" "$work/fast$n"
        check_watch counter/paced "$work/paced$n"
    done
    # shellcheck disable=SC2086 # a list
    signal TERM $watchers
    for n in 0 1 2 3; do
        check_count "${counter%?}$n"
    done
    jq -r 'select(.result == "ok") | "\(.key) \(.value) \(.call) \(.return)"' "$work/added" | sort -k1,1 -k2,2nr |
        awk '$1 != key { key = $1; least = ""; last = "" }
            $2 == last || (least != "" && least < $3 + 0) { print; exit 1 }
            { last = $2; if (least == "" || $4 + 0 < least) least = $4 + 0 }' || fail 'sums that cannot be'
    ok "$(wc -l <"$work/added") sums fit together, and what six watches told"
}

# KIND MS of each fault: appended to $work/times.
felt() {
    awk -F '[:,}]' 'NR == FNR { split($0, f, " "); kind[NR] = f[1]; before[NR] = f[3]; after[NR] = f[4]; n = NR; next }
        /"op":"write"/ && /"result":"ok"/ {
            for (i = 1; i <= n; i++)
                if ($10 + 0 > after[i] && (!(i in first) || $12 + 0 < first[i])) first[i] = $12 + 0
        }
        END { for (i = 1; i <= n; i++) print kind[i], i in first ? int((first[i] - before[i]) / 1e6 + 0.5) : "never" }' \
        "$work/faults" "$work/history" >"$work/felt"
    cat "$work/felt" >>"$work/times"
    ! grep -q never "$work/felt" || fail 'no write came after a fault'
}

end_clients() {
    local prefix
    kill -INT "$bench"
    wait "$bench" || {
        cat "$work/bench.err"
        fail 'the clients'
    }
    prefix=$(head -n 1 "$work/history" | jq -r .key)
    "$TOOLS/read_back" "${prefix%/*}/" "$KEYS" "$work/1" "$work/2" "$work/3" >"$work/finals" || fail 'reading back'
    "$TOOLS/check_history" "$work/history" --final "$work/finals" >"$work/verdict" || {
        cat "$work/verdict"
        fail 'what the clients saw cannot be'
    }
    check_sums
    keep_histories
    felt
    ok "$(tr '\n' ',' <"$work/felt") ms; $(cat "$work/verdict"); $(jq -r '"\(.ops_per_second) operations/s, \(.errors) errors"' "$work/figures")"
}

quantiles() { # of numbers on standard input, a line each
    sort -n | awk '{ v[NR] = $1 } function q(p,   r) { r = int(NR * p + 0.9999); return v[r < 1 ? 1 : r] }
        END { printf "%d faults: p50 %d ms, p99 %d ms, max %d ms\n", NR, q(0.5), q(0.99), v[NR] }'
}

# --- the test -------------------------------------------------------------------------------------------------------

kinds=${FAILOVER_KINDS:-kill stop}
if build_network 2>"$work/network.err"; then
    kinds=${FAILOVER_KINDS:-kill stop cut}
    launch() {
        launch_inside "$@"
    }
else
    echo "SKIP  being cut off: no root or no network namespaces: $(cat "$work/network.err")"
fi

swarm 3 --arcs 1
echo probe >"$work/probe"
for n in 1 2 3; do
    member_number "$n" >"$work/$n.number"
done
can_write 1 || fail 'the first write'

"$SHOAL" lock -d "$work/1" --node "$work/2" --node "$work/3" held -- sh -c 'echo held; exec sleep 3600' >"$work/held" &
holder=$!
pids="$pids $holder"
wait_for 30 'the lock to be held' test -s "$work/held"
"$SHOAL" lock -d "$work/2" held -- echo rival >>"$work/held" &
rival=$!
pids="$pids $rival"
round=0
while [ "$round" -lt "$FAILOVER_ROUNDS" ]; do
    [ $((round % EPISODE)) -ne 0 ] || start_clients
    # shellcheck disable=SC2086 # a list
    set -- $kinds
    shift $((round % $#))
    fault "$1"
    round=$((round + 1))
    if [ $((round % EPISODE)) -eq 0 ] || [ "$round" -eq "$FAILOVER_ROUNDS" ]; then
        end_clients
    fi
done
running "$holder" || fail 'a command under a lock has ended'
! grep -q rival "$work/held" || fail 'a rival had the lock beside its holder'
signal TERM "$holder"
wait_for 60 'the rival to have the lock' grep -q rival "$work/held"
ok 'a command under a lock runs all the time'
for kind in $kinds; do
    echo "$kind: $(sed -n "s/^$kind //p" "$work/times" | quantiles)"
done
echo "all: $(cut -d ' ' -f 2 "$work/times" | quantiles)"
