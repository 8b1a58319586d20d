#!/bin/sh
# Services are found as long as they answer, and locks that a script keeps are its own for as long as it lives.
# With LONG=1 a node drains, too, and a watch is cut off.
. "$(dirname "$0")/lib.sh"

register() { # N FILE OPTION VALUE ADDRESS [TTL]: it answers while the file is there; $! is the registration
    "$SHOAL" service -d "$work/$1" --foreground --ttl "${6:-5s}" --every 100ms --check "test -e $work/$2" "$3" "$4" register web "$5" >"$work/$2.said" 2>&1 &
    pids="$pids $!"
}

resolves() { # ADDRESS [OPTION...]
    wanted=$1
    shift
    [ "$(shoal 2 service "$@" resolve web 2>/dev/null)" = "$wanted" ]
}

run_ok() {
    run "$@"
    [ "$status" -eq 0 ]
}

has_ended() { # SERVICE: its processes have given back their leases, or that space could not be removed
    [ "$(shoal 2 service ls --json "$1")" = "[]" ] && run_ok shoal 2 space rm "known-service/$1"
}

swarm 3 --arcs 64
cd "$work" || exit 1

# --- services -------------------------------------------------------------------------------------------------------

"$SHOAL" service -d 3 watch web >watched 2>&1 &
pids="$pids $!"
: >one && : >two
register 1 one --tag blue 10.0.0.1:80 1m && first=$!
register 2 two --weight 5 10.0.0.2:80 && second=$!
wait_for 10 "two instances are found" sh -c "[ \"\$('$SHOAL' service -d 3 --json ls web | jq length)\" = 2 ]"
[ "$(shoal 3 service --json ls | jq -c .)" = '[{"name":"web","instances":2}]' ] || fail "a list: $(shoal 3 service --json ls)"
wait_for 10 "the one with a tag is found" resolves 10.0.0.1:80 --tag blue
wait_for 10 "node 1 knows both" sh -c "[ \"\$('$SHOAL' service -d 1 --json ls web | jq length)\" = 2 ]"
key=$(shoal 1 service --pick hash=anna resolve web)
resolves "$key" --pick hash=anna || fail "two nodes send one key to different instances"
rm one
wait_for 10 "one that does not answer is critical" sh -c "'$SHOAL' service -d 2 ls web | grep -q critical"
resolves 10.0.0.2:80 --pick random || fail "one that does not answer is given"
: >one
wait_for 10 "it answers again" resolves 10.0.0.1:80 --tag blue
kill_nodes 1
sleep 0.3
start 1
wait_for 10 "it is found after its node was killed" resolves 10.0.0.1:80 --tag blue
running "$first" || fail "a registration ends when its node restarts"
signal TERM "$first"
wait_for 5 "who ends it is gone at once" sh -c "[ \"\$('$SHOAL' service -d 3 --json ls web | jq length)\" = 1 ]"
rm two
wait_for 10 "none answers" sh -c "'$SHOAL' service -d 2 resolve web; [ \$? -eq 3 ]"
signal KILL "$second"
register 1 sick --tag sick 10.0.0.3:80 && sick=$!
wait_for 10 "a critical one is known" run_ok shoal 1 kv get known-service/web 10.0.0.3:80
signal KILL "$sick"
for n in 1 2 3; do
    : >"n$n"
    register $n n$n --tag many "10.0.1.$n:80"
    eval "many$n=$!"
done
all_there() { [ "$(shoal 3 service --json --tag many ls web | jq length)" = 3 ]; }
wait_for 10 "three more are found" all_there
turns=$(for n in 1 2 3; do shoal $n service --tag many --pick round-robin resolve web; done | sort -u | wc -l)
[ "$turns" -eq 3 ] || fail "of three $turns came to their turn"
# shellcheck disable=SC2154 # set by eval
signal KILL "$many1" "$many2" "$many3"
lost() { [ "$(shoal 3 service --json ls web | jq '[.[] | select(.state == "lost")] | length')" = 5 ]; }
wait_for 40 "those that are killed are lost" lost
shoal 2 service resolve --tag many web 2>said | grep -q '^10.0.1.[123]:80$' && grep -q "last known list" said ||
    fail "most are lost, and none is given: $(cat said)"
expect 3 "one that was critical when it was lost is not given" shoal 2 service resolve --tag sick web
[ "$(head -n 1 watched)" = '{"reset":true}' ] && grep -q '"listed":true' watched || fail "a watch marks no list: $(cat watched)"
grep -q '"gone":true' watched && grep -q critical watched || fail "a watch tells: $(cat watched)"
refused 2 "HOST:PORT" "an address that is none" shoal 1 service register web nowhere
ok "a service is found where it answers"

open=127.0.0.1:$(cat 2.port)
python3 -u -c 'import signal, socket
s = socket.socket(); s.bind(("127.0.0.1", 0)); print("127.0.0.1:%d" % s.getsockname()[1]); signal.pause()' >closed &
pids="$pids $!"
wait_for 30 "a port that refuses connections" test -s closed
closed=$(cat closed)
[ "$(shoal 1 service register db "$open" --check tcp --ttl 3s --json | jq -r .state)" = passing ] || fail "an open port does not pass"
shoal 2 service register db "$closed" --ttl 3s >/dev/null || fail "an instance without a check"
for _ in $(seq 20); do
    [ "$(shoal 3 service resolve db --pick least-time)" = "$open" ] || fail "of two the one that does not answer is given"
done
shoal 3 service deregister db "$open" && shoal 3 service deregister db "$closed" || fail "instances cannot be taken back"
refused 3 "no such instance" "an instance that was taken back" shoal 1 service deregister db "$open"
refused 1 "critical for too long" "a closed port" shoal 1 service register db "$closed" --check tcp --remove-after 300ms --foreground
wait_for 20 "registrations that were taken back end" has_ended db
shoal 2 service register kept 10.0.2.1:80 --ttl 3s >/dev/null
ok "a registration outlives its command, until it is taken back"

# --- locks of scripts -----------------------------------------------------------------------------------------------

unkept=$(shoal 1 lock acquire unkept --ttl 2s) || fail "a lock without an owner cannot be taken"
refused 1 "no such process" "a lock of a process that is none" shoal 1 lock acquire build --owner-pid 2147483647
token=$(shoal 1 lock acquire build --ttl 3s --owner-pid $$) || fail "a lock cannot be taken"
sleep 4 # longer than it lasts when nobody keeps it
shoal 2 lock renew build "$token" || fail "a lock that is kept is lost"
shoal 2 lock --wait 20s unkept -- true || fail "a lock that nobody renews stays"
refused 4 "does not hold the lock" "a lock that nobody has renewed" shoal 1 lock renew unkept "$unkept"
[ "$(shoal 3 lock ls | awk '{print $1, $2, $3}')" = "build $token has" ] || fail "a list of locks: $(shoal 3 lock ls)"
refused 75 "held by another client" "a lock that somebody has" shoal 3 lock acquire build --wait 0s --owner-pid $$
sleep 1 &
run timeout 60 "$SHOAL" lock -d 3 acquire build --owner-pid $!
[ "$status" -eq 77 ] || [ "$status" -eq 1 ] || fail "a lock is waited for after its owner has ended: status $status"
shoal 3 lock release build "$token" || fail "a lock cannot be given back"
refused 4 "does not hold the lock" "a lock that was given back" shoal 1 lock release build "$token"
sleep 60 &
owner=$!
pids="$pids $owner"
later=$(shoal 2 lock acquire build --ttl 10m --owner-pid $owner) || fail "a lock that was given back cannot be taken"
[ "$later" -gt "$token" ] || fail "token $later came after $token"
signal KILL $owner
wait_for 10 "the lock of one that has ended is free" sh -c "[ \"\$('$SHOAL' lock -d 1 build)\" = nobody ]"
ok "a lock of a script is its own until it gives it back, or ends"

# --- nodes that leave -------------------------------------------------------------------------------------------------

[ "$(shoal 1 service resolve --json kept | jq -r .state)" = passing ] || fail "a registration is not kept beyond its lease"
if [ -n "${LONG:-}" ]; then
    join 4 1
    wait_for 60 "node 4 has its share" sh -c "'$SHOAL' status -d 4 --json | jq -e '.members[3].replicas >= 32' >/dev/null"
    await_healthy 4 4
    shoal 4 service register leaving 10.0.3.1:80 >/dev/null
    kill_nodes 1 # the drain cannot end without it
    shoal 4 drain --no-wait >/dev/null || fail "a node does not drain"
    wait_for 20 "the services of a node that drains are removed" has_ended leaving
    refused 1 "node is draining" "a registration at a node that drains" shoal 4 service register leaving 10.0.3.1:80
    start 1
    wait_for 60 "the node has left" gone "$(pid_of 4)"
fi

"$SHOAL" service -d 1 register last 10.0.4.1:80 --ttl 2s --foreground >last 2>&1 &
pids="$pids $!"
wait_for 10 "node 3 knows the last one" run_ok shoal 3 kv get --stale service/last 10.0.4.1:80
kill_nodes 1 2
[ "$(shoal 3 service resolve --json last 2>said | jq -c '[.address, .stale]')" = '["10.0.4.1:80",true]' ] &&
    grep -q "may be stale" said || fail "without a leader: $(cat said)"
wait_for 20 "a registration waits for its node" grep -q "waiting for it to return" last
[ -z "${LONG:-}" ] || wait_for 60 "a watch says that it is cut off" grep -q '"cut_off":true' watched
ok "services wait for their nodes, and what no leader confirms is marked"
