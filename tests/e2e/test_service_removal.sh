#!/bin/sh
# Services: the removal of critical instances and its record, round robin for tags and readers, and a restored swarm.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

found 1 --arcs 4 --replicas 1
cd "$work" || exit 1
export HOME="$work/home" XDG_CONFIG_HOME="$work/config"

resolves() { # NAME
    shoal 1 service resolve "$1" >/dev/null 2>&1
}

is_empty() { # NAME
    [ "$(shoal 1 service ls --json "$1" 2>/dev/null)" = '[]' ]
}

# --- removal ----------------------------------------------------------------------------------------------------------

expect 0 "a registration without a rule" shoal 1 service register db 10.0.0.1:1 --check 'test -e repaired' --every 100ms
expect 0 "one with the former default" shoal 1 service register default 10.0.0.1:1 --check false --remove-after 1h
[ "$(shoal 1 kv get service-registry 'default 10.0.0.1:1' | jq .critical_chosen)" = true ] || fail "the choice is not stored"
expect 0 "a registration by a script" shoal 1 service register cache 10.0.0.1:2 --check false --remove-after 1s
[ "$(cat stdout stderr)" = 'cache 10.0.0.1:2: critical' ] || fail "a script gets: $(cat stdout stderr)"
refused 2 'invalid option value' "another word" shoal 1 service register db 10.0.0.1:1 --remove-after sometime
# Older releases read the setting as a number of 64 bits without a sign.
[ "$(shoal 1 kv get service-registry 'db 10.0.0.1:1' | jq '.settings[5]')" = -1 ] || fail "the record has another setting"

wait_for 30 "the removal" is_empty cache
wait_for 30 "its line in the node's log" grep -q 'audit: .*service cache 10.0.0.1:2 at .*critical for too long' 1.log
expect 0 "a listing" shoal 1 service ls cache
[ ! -s stdout ] || fail "the listing has a row"
grep -q '10.0.0.1:2 at .*critical for too long' stderr || fail "the listing does not explain why it is empty"

: >repaired
wait_for 30 "an instance that is never removed passes after its repair" resolves db
expect 0 "a removal by a command" shoal 1 service deregister default 10.0.0.1:1
expect 3 "which needs no explanation" shoal 1 kv get service-removals default

# A login with prefixes cannot write the row. Its keeper gets a /dev with the socket of a mock system log.
shoal 1 invite --client --prefix app/ | "$SHOAL" login --as writer >/dev/null || fail "no login"
if unshare --mount true 2>/dev/null; then
    mkdir dev && : >dev/null
    python3 -c 'import socket; s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind("dev/log"); print(s.recv(999))' >syslog &
    pids="$pids $!"
    wait_for 30 "the mock" test -S dev/log
    # shellcheck disable=SC2016 # the inner shell expands it
    expect 0 "a registration with a prefix" unshare --mount sh -ec 'mount --bind /dev/null dev/null; mount --rbind dev /dev
        "$0" service -s writer register app/db 10.0.0.1:3 --check false --remove-after 1s' "$SHOAL"
    wait_for 30 "its removal in the system log" grep -q 'service app/db 10.0.0.1:3 at .*critical for too long' syslog
else
    echo 'skip: a private system log needs root'
fi

# --- round robin ------------------------------------------------------------------------------------------------------

for instance in blue:1 blue:2 green:3 green:4; do
    shoal 1 service register app/web "10.0.0.2:${instance#*:}" --tag "${instance%:*}" --tag all >/dev/null || fail "no $instance"
done

next() { # OPTION...
    "$SHOAL" service "$@" --pick round-robin resolve app/web || fail "resolve $*"
}

takes_turns() { # OPTION...: two look-ups alternate, and reach all four instances
    for _ in 1 2; do
        next "$@" --tag blue
        next "$@" --tag green
    done >turns
    [ "$(sort -u turns | wc -l)" -eq 4 ] || fail "the turns with $* are: $(cat turns)"
}

takes_turns -d 1
[ "$(next -d 1 --tag blue --tag all)" != "$(next -d 1 --tag all --tag blue --tag all)" ] || fail "the order of tags counts"
[ "$(for _ in 1 2 3 4; do next -d 1; done | sort -u | wc -l)" -eq 4 ] || fail "no turns without a tag"
[ "$(shoal 1 kv ls --json known-service/app/web | grep -o '"key"' | wc -l)" -eq 5 ] || fail "older clients see further instances"
takes_turns -s writer
long=a$(printf 'é%.0s' $(seq 40))
shoal 1 service register "$long" 10.0.0.3:1 --tag blue >/dev/null || fail "no instance with a long name"
expect 0 "turns for a long name" shoal 1 service resolve "$long" --tag blue --pick round-robin
shoal 1 service deregister "$long" 10.0.0.3:1 || fail "it stays"
ok "each set of tags has its own turns"

shoal 1 invite --client --name narrow --prefix service/app/web --prefix known-service/app/web |
    "$SHOAL" login --as narrow >/dev/null || fail "no login"
turns=$(for _ in $(seq 20); do next -s narrow --tag blue; done | uniq | wc -l)
[ "$turns" -eq 20 ] || fail "a login for one service does not take turns"
ok "a login that may not write those counters takes the turns of the service"

shoal 1 invite --client --name reader --allow read | "$SHOAL" login --as reader >/dev/null || fail "no login"
reader_gets() { # ADDRESS [OPTION...]
    local address="$1"
    shift
    [ "$(next -s reader "$@")" = "$address" ]
}
for port in 1 2; do
    wait_for 60 "a reader gets port $port" reader_gets "10.0.0.2:$port" --tag blue
done
next -s reader | grep -qx '10.0.0.2:[1-4]' || fail "a reader gets nothing without a tag"
ok "a login that may only read gets a random instance"
shoal 1 invite --client --name app --prefix app/ | "$SHOAL" login --as app >/dev/null || fail "no login"
expect 0 "a service without instances" "$SHOAL" service -s app ls app/absent
! grep -E 'client (narrow|reader|app).*permission denied' "$work"/*.log || fail "look-ups cause warnings"
ok "limited logins cause no warning in the node's log"

# --- a restored swarm -------------------------------------------------------------------------------------------------

expect 0 "a backup" shoal 1 backup saved
found 2 --arcs 4 --replicas 1
expect 0 "a restore" shoal 2 restore saved
! grep -q service stdout || fail "standard output has changed"
sed -n 's/^shoal: note: service \(.*\) will not resolve until you register it again$/\1/p' stderr >missing
[ "$(cut -d ' ' -f 1 missing | uniq -c | xargs)" = '4 app/web 1 db' ] || fail "the restore names: $(cat stderr)"
expect 3 "such a service is missing" shoal 2 service resolve db
expect 0 "a new registration" shoal 2 service register db 10.0.0.1:1
expect 0 "makes it resolve" shoal 2 service resolve db

# --- hours without a repair -------------------------------------------------------------------------------------------

copy_record() { # PORT FILTER: a record that the node restores at its next start
    shoal 2 kv get service-registry 'db 10.0.0.1:1' | jq -c --arg port "$1" --arg check "$(cat closed)" \
        '.name = "hours" | .address = "127.0.0.1:\($port)" | .token |= .[1:] + $port | .check = $check | '"$2" >record
    shoal 2 kv put service-registry "hours 127.0.0.1:$1" "$(cat record)" >/dev/null || fail "no record"
}

has_critical() { # PORTS
    [ "$(shoal 2 service ls --json hours | jq -r '.[] | select(.state == "critical") | .address[-1:]' | xargs)" = "$1" ]
}

python3 -u -c 'import signal, socket
s = socket.socket(); s.bind(("127.0.0.1", 0)); print("tcp://127.0.0.1:%d" % s.getsockname()[1]); signal.pause()' >closed &
pids="$pids $!"
wait_for 30 "a port that refuses connections" test -s closed
copy_record 1 .
copy_record 2 '.settings[5] = 3600000'
copy_record 3 '.settings[5] = 3600000 | .critical_chosen = true'
stop_node 2
head -c 8 /dev/zero >skipped
ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0 LD_PRELOAD=$TOOLS/libsuspend.so SUSPENDED=$work/skipped launch 2
await 2
wait_for 60 "three instances fail their checks" has_critical '1 2 3'
python3 -c 'import sys; open("skipped", "r+b").write((7200).to_bytes(8, sys.byteorder))'
wait_for 60 "the removal after a chosen hour" grep -q 'service hours 127.0.0.1:3 at .*critical for too long' 2.log
wait_for 60 "the others stay, also with the default of release 0.9.0" has_critical '1 2'
! grep 'service hours 127.0.0.1:[12] at' 2.log || fail "they are removed"
ok "only a chosen time removes an instance"
