#!/bin/sh
# Name servers that are silent or stall, and SRV responses that need EDNS0 or TCP.
# shellcheck shell=dash disable=SC2015 # the last command of such a list ends the test
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

unset RES_OPTIONS
: >"$work/resolv.conf"
mount --bind "$work/resolv.conf" /etc/resolv.conf || skip '/etc/resolv.conf cannot be replaced'

serve() { # ADDRESS MODE [SRV_PORT...]
    python3 "$e2e/name_server.py" "$@" >"$work/$1.log" 2>&1 &
    pids="$pids $!"
    wait_for 20 "the name server at $1" grep -qs listening "$work/$1.log"
}

use_servers() { # ADDRESS...
    printf 'nameserver %s\n' "$@" >"$work/resolv.conf"
}

move() { # PORT_OF_1 PORT_OF_2 DOMAIN
    kill_nodes 1 2
    echo "$1" >"$work/1.port"
    echo "$2" >"$work/2.port"
    launch 1 --peer "$3"
    launch 2 --peer "$3"
}

serve 127.0.0.2 silent
serve 127.0.0.3 good
use_servers 127.0.0.2 127.0.0.3
echo 7001 >"$work/1.port"
echo 7002 >"$work/2.port"
found 1 --arcs 4 --advertise one.test:7001
join 2 1 --advertise two.test.:7002
await_healthy 1 2
ok "a node joins by name although the first name server is silent"

# shellcheck disable=SC2046 # a list
serve 127.0.0.4 good 7101 7102 $(seq 9001 9012)
use_servers 127.0.0.2 127.0.0.4
move 7101 7102 swarm.test.
await_healthy 1 2
grep -qx 'udp edns' "$work/127.0.0.4.log" && ! grep -q tcp "$work/127.0.0.4.log" || fail "14 records did not use EDNS0"
ok "14 SRV records arrive with EDNS0, for a domain with a trailing dot"

# shellcheck disable=SC2046 # a list
serve 127.0.0.5 good 7201 7202 $(seq 9001 9038)
use_servers 127.0.0.5
move 7201 7202 swarm.test
await_healthy 1 2
grep -q '^tcp' "$work/127.0.0.5.log" || fail "40 records did not use TCP"
ok "40 SRV records arrive over TCP"

kill_nodes 1 2
launch 1 --peer other.test
wait_for 30 "a missing domain is logged" grep -q 'SRV records of _shoal._tcp.other.test: there are no such' "$work/1.log"
serve 127.0.0.6 stalled
use_servers 127.0.0.6
kill_nodes 1
launch 1 --peer swarm.test
wait_for 60 "a stalled TCP query is logged" grep -q 'SRV records of .*: no name server responded' "$work/1.log"
kill_nodes 1 # the C library waits for this server for ever, and a clean stop waits for its lookups
ok "failed lookups are logged"
