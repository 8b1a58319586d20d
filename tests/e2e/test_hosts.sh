#!/bin/sh
# Nodes know their hosts. With four nodes on three hosts, the loss of any host leaves every arc available. A drain does not
# wait for a dead node that others can replace. Status and ok-to-stop know which hosts and zones are needed.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

host_of() { # N: the name that node N is given
    case $1 in
    1 | 4) echo north ;;
    *) echo "host$1" ;;
    esac
}

shows() { # N FILTER: the filter is true of node N's status
    [ "$(status_json "$1" "$2")" = true ]
}

has_note='any(.verdict.reasons[]; .name == "hosts" and .state == "ok")'

refused 2 '--listen' "an address is not a host name" "$SHOAL" node -d "$work/1" --host 0.0.0.0:7440
refused 2 '1 to 63' "nor is text with a space" "$SHOAL" node -d "$work/1" --host 'a b'

# --- too few hosts ---

found 1 --arcs 16 --host north
if grep -qsE '^[0-9a-f]{32}$' /etc/machine-id; then
    join 2 1
    join 3 1
    await_healthy 1 3
    wait_for 20 "nodes of one machine report one host" shows 1 \
        '.members[1].host == .members[2].host and (.members[1].host | test("^[0-9a-f]{16}$"))'
    ! grep -q "$(status_json 1 '.members[1].host')" /etc/machine-id || fail "the machine id is published"
else
    join 2 1 --host south
    join 3 1 --host south
    await_healthy 1 3
fi
wait_for 20 "status notes too few hosts" shows 1 "$has_note"
wait_for 20 "the note leaves the exit status at 0" says 1 0 '^ok$'
grep -q '^note: there are fewer hosts than replicas' "$work/stdout" || fail "the text has no note: $(cat "$work/stdout")"
ok "status notes too few hosts and exits with 0"
grep -qx " *cannot lose host $(status_json 1 '.members[1].host')" "$work/stdout" || fail "the needed host is not named"
shows 1 '.tolerance | .spare_nodes == 1 and .spare_host == false' || fail "a node may fail, but not a host"
grep -q '^note: nodes 1 and 2 count as separate hosts, but run on one machine' "$work/stdout" ||
    fail "no note on the shared kernel: $(cat "$work/stdout")"
stop_node 1
start 1 --host "$(status_json 2 '.members[1].host')"
wait_for 20 "one name for the machine ends the note" shows 1 \
    'all(.members[]; .usable != null) and all(.verdict.reasons[]; .name != "machine")'
stop_node 1
start 1 --host north
wait_for 20 "the old host is published" shows 1 '.members[0].host == "north"'
await_healthy 1 3
ok "status names a host that may not fail, and hosts that are one machine"

refused 1 'without host .*no quorum.*at least three hosts' "a host with two replicas may not stop" \
    shoal 1 ok-to-stop --host "$(status_json 1 '.members[1].host')"
refused 3 "no node has the zone 'attic'" "an unknown zone" shoal 1 ok-to-stop --zone attic
refused 2 'only one of' "a node and a host" shoal 1 ok-to-stop --host north 1

# --- two zones ---

shows 1 'all(.verdict.reasons[]; .name != "zones")' || fail "a swarm without zones has a note about them"
for setting in '1 zone=attic' '2 zone=cellar' '3 zone=cellar'; do
    # shellcheck disable=SC2086 # two words
    shoal 1 set $setting >/dev/null || fail "cannot set $setting"
done
wait_for 20 "two zones leave the exit status at 0" says 1 0 '^ok$'
grep -qx 'note: if zone cellar fails, all 16 arcs have no quorum' "$work/stdout" || fail "no note: $(cat "$work/stdout")"
refused 1 'without zone cellar, .*no quorum' "the larger zone may not stop" shoal 1 ok-to-stop --zone cellar
wait_for 20 "the smaller zone may stop" shoal 2 ok-to-stop --zone attic >/dev/null
shoal 1 set 3 zone=garage >/dev/null || fail "cannot set a third zone"
shows 1 'all(.verdict.reasons[]; .name != "zones")' || fail "three zones are enough for three replicas"

# --- four nodes on three hosts ---

stop_node 2
start 2 --host host2
stop_node 3
echo 'host = host3' >"$work/3.conf"
start 3 --config "$work/3.conf"
join 4 1 --host north --zone attic
wait_for 20 "the new hosts are published" shows 1 '[.members[].host] == ["north", "host2", "host3", "north"]'
wait_for 60 "the nodes of one host share the arcs" shows 1 \
    '[.members[].replicas] | .[1] == 17 and .[2] == 17 and .[0] + .[3] == 17 and .[3] > 0'
await_healthy 1 4
shows 1 "$has_note | not" || fail "three hosts are enough for three replicas"
wait_for 20 "a host with two nodes may stop" shoal 2 ok-to-stop --host north >"$work/advice"
grep -q 'for its nodes: 1 4$' "$work/advice" || fail "the nodes of the host are not named"
wait_for 20 "any host may fail" shows 1 .tolerance.spare_host
shoal 1 status | grep -qx ' *survives the loss of any one host' || fail "the text does not say that a host may fail"
random_file "$work/file" 2500000
put 1 "$work/file" file >/dev/null || fail "a put fails"

for lost in '1 4' 2 3; do
    via=$((${lost% *} % 3 + 1))
    # shellcheck disable=SC2086 # a list
    kill_nodes $lost
    wait_for 30 "every arc has a leader and two replicas without nodes $lost" shows "$via" \
        '.arcs.leaderless == 0 and .copies[2] == 16'
    [ "$lost" = '1 4' ] || refused 1 "node $lost is unreachable" "a second host may not stop" shoal "$via" ok-to-stop --host north
    shows "$via" '.tolerance.spare_host == false' || fail "a second host may fail without nodes $lost"
    must_be_same "$via" file "$work/file"
    put "$via" "$work/file" "without-${lost% *}" >/dev/null || fail "a put fails without nodes $lost"
    for n in $lost; do
        start "$n" --host "$(host_of "$n")"
    done
    await_healthy "$via" 4
    ok "every arc is available without the host of nodes $lost"
done

# --- a drain beside a dead node ---

join 5 1 --host host5
await_healthy 2 5
kill_nodes 5
expect 0 "a drain ends while an unrelated node is dead" timeout $((60 * patience)) "$SHOAL" drain -d "$work/2" 4
shows 2 '.members[4].state == "up" and .members[3].state == "gone"' || fail "the drain waited until node 5 was out"
wait_for 20 "node 4 exits" gone "$(pid_of 4)"
must_be_same 2 file "$work/file"
