#!/bin/sh
# Part-time nodes are stopped and frozen under load, beside three servers and beside one. No request fails, no data
# moves, and a return costs only the missed data. Each node has its own network namespace, which needs root.
. "$(dirname "$0")/lib.sh"
. "$e2e/nat.sh"

FILE_BYTES=100000 # one chunk
FILES=20

at_end() {
    remove_namespaces
}

launch() { # N [ARGUMENT...]
    local node="$1"
    shift
    : >"$work/$node.out"
    ip netns exec "$net-$node" "$SHOAL" node -d "$work/$node" --host "machine-$node" --out-after 1h "$@" \
        </dev/null >>"$work/$node.out" 2>>"$work/$node.log" &
    echo $! >"$work/$node.pid"
    pids="$pids $!"
}

total() { # METRIC N...
    local metric="$1" node
    shift
    for node; do
        shoal "$node" metrics
    done | awk -v name="shoal_$metric" '$1 == name { sum += $2 } END { print sum + 0 }'
}

member_has() { # N MEMBER CONDITION
    [ "$(status_json "$1" ".members[] | select(.node == $2) | $3")" = true ]
}

load() { # N PREFIX: stores, lists and reads new files
    local i
    mkdir "$work/$2"
    for i in $(seq "$FILES"); do
        random_file "$work/$2/$i" "$FILE_BYTES"
        put "$1" "$work/$2/$i" "files/$2/$i" && same "$1" "files/$2/$i" "$work/$2/$i" || return 1
    done
    [ "$(shoal "$1" ls "files/$2/" | wc -l)" -eq "$FILES" ]
}

start_load() { # N PREFIX
    load "$@" &
    loader=$!
    pids="$pids $loader"
    wait_for 60 "the load" test -e "$work/$2/2"
}

has_fetched() { # N CHUNKS
    [ "$(total chunks_repaired_total "$1")" -ge "$2" ]
}

add_namespace hub 2>/dev/null || skip "network namespaces need root"
add_bridge hub || fail "no bridge"
for n in 1 2 3 4 5 6 7; do
    add_public "$n" || fail "no network"
done
HEALTHY_LIMIT=300

# --- three servers and two laptops -----------------------------------------------------------------------------------

found 1
join 2 1
join 3 1
join 4 1 --role part-time
join 5 1
refused 2 'steady, part-time or witness' "an unknown role" shoal 1 set 5 role=laptop
expect 0 "a change of role" shoal 1 set 5 role=part-time
await_healthy 1 5
for n in 4 5; do
    wait_for 120 "node $n leads nothing" member_has 1 "$n" '.role == "part-time" and .leaders == 0 and .replicas > 0'
done
load 1 before || fail "a request fails"
await_healthy 1 5
snapshots=$(total snapshots_installed_total 1 2 3 4)
fetched=$(total chunks_repaired_total 4)
repaired=$(total chunks_repaired_total 1 2 3)

start_load 1 away
signal STOP "$(pid_of 4)"
kill_nodes 5
wait "$loader" || fail "a request fails while the laptops are away"
wait_for 60 "a grace period of days" member_has 1 4 '.out_ms > 6 * 86400000'
ok "no request fails while one laptop is frozen and one is off"

ip -n "$net-4" addr flush dev eth0
ip -n "$net-4" addr add 10.78.0.44/24 dev eth0 || fail "no new address"
signal CONT "$(pid_of 4)"
start 5
await_healthy 1 5
must_be_same 4 "files/away/$FILES" "$work/away/$FILES"
fetched=$(($(total chunks_repaired_total 4 5) - fetched))
repaired=$(($(total chunks_repaired_total 1 2 3) - repaired))
[ "$(total snapshots_installed_total 1 2 3 4 5)" -eq "$snapshots" ] || fail "replicas were copied"
[ "$fetched" -le "$FILES" ] || fail "the laptops fetch $fetched chunks for $FILES new files"
ok "they return, one at a new address, and fetch $fetched chunks of $FILES new files; the servers fetch $repaired"
kill_nodes 1 2 3 4 5

# --- one server and one laptop ---------------------------------------------------------------------------------------

found 6 --replicas 1
join 7 6 --role part-time
await_healthy 6 2
expect 0 "a lone server gets a second replica" shoal 6 set swarm replicas=2
await_healthy 6 2
start_load 6 frozen
signal STOP "$(pid_of 7)"
wait "$loader" || fail "a request fails while the laptop is frozen"
signal CONT "$(pid_of 7)"
wait_for 120 "a full copy" has_fetched 7 "$FILES"
await_healthy 6 2

stop_node 7
stop_node 6
cp -a "$work/6" "$work/backup"
start 6
load 6 stopped || fail "a request fails while the laptop is off"
start 7
wait_for 120 "a full copy" has_fetched 7 "$FILES"
await_healthy 6 2
[ "$(total snapshots_installed_total 7)" -eq 0 ] || fail "replicas were copied"
! has_fetched 7 $((FILES + 1)) || fail "the laptop fetches more than it missed"
ok "a single server works and restarts without its laptop, which then fetches only the new files"

stop_node 6
rm -r "$work/6"
mv "$work/backup" "$work/6"
launch 6
wait_for 120 "a passive server" grep -q 'keeps its data and stays passive' "$work/6.log"
kill_nodes 6
stop_node 7
expect 0 "the rescue of the laptop" ip netns exec "$net-7" "$SHOAL" rescue -d "$work/7" --alone --yes
start 7
for i in $(seq "$FILES"); do
    must_be_same 7 "files/frozen/$i" "$work/frozen/$i"
    must_be_same 7 "files/stopped/$i" "$work/stopped/$i"
done
ok "a server from an old backup waits, and the laptop can continue alone with every file"
