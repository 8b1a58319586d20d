#!/bin/sh
# The etcd gateway as a command, through its JSON API: options, the keys that it shares with 'shoal kv', large values, watches,
# leases, full spaces, a node that stops, a restore and a rescue. tests/etcd compares it with a real etcd.
# shellcheck shell=dash
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

gateway() { # NODE: sets $url
    : >"$work/etcd.out"
    "$SHOAL" etcd -d "$work/$1" --space k8s --listen 127.0.0.1:0 >"$work/etcd.out" 2>>"$work/etcd.log" &
    echo $! >"$work/etcd.pid"
    pids="$pids $!"
    wait_for 60 'the gateway is ready' grep -q '^ready:' "$work/etcd.out"
    url=$(sed -n 's/^ready: etcd gateway at //p' "$work/etcd.out")
}

call() { # PATH JSON: texts in the fields key, range_end and value are encoded here
    printf '%s' "$2" | jq 'walk(if type == "object" then with_entries(
        if .key | IN("key", "range_end", "value") then .value |= @base64 else . end) else . end)' |
        curl -sSN --data-binary @- "$url/v3$1"
}

check() { # WHAT FILTER PATH JSON
    call "$3" "$4" >"$work/response"
    jq -e "$2" "$work/response" >/dev/null || fail "$1: $(head -c 500 "$work/response")"
    ok "$1"
}

status_is() { # STATUS PATH
    [ "$(curl -s -o /dev/null -w '%{http_code}' "$url$2")" = "$1" ]
}

watch_all() { # REVISION COUNT: so many watchers of all keys, on one stream
    jq -nc "range($2) | {create_request: {key: \"AA==\", range_end: \"AA==\", start_revision: $1}}" >"$work/watch.json"
    : >"$work/events"
    curl -sN --data-binary "@$work/watch.json" "$url/v3/watch" >"$work/events" &
    watcher=$!
    pids="$pids $watcher"
}

history_is_compacted() { # WHAT
    watch_all 1 1
    wait_for 30 "$1" grep -q compact_revision "$work/events"
    ! grep -q '"events"' "$work/events" || fail "$1: there are events"
    check "$1, and the large value is whole" '.kvs[0].value | @base64d | length == 40000' /kv/range "{\"key\": \"$odd_key\"}"
}

term_is_above() { # TERM
    [ "$(call /kv/range '{"key": "café"}' | jq -r .header.raft_term)" -gt "$1" ]
}

space_is_below() { # BYTES
    [ "$(call /maintenance/status '{}' | jq -r .dbSize)" -lt "$1" ]
}

found 1 --arcs 4
refused 1 'client-ca' 'another address needs certificates' shoal 1 etcd --listen 0.0.0.0:0
refused 2 'needs --cert' 'an authority needs TLS' shoal 1 etcd --client-ca ca.pem
refused 2 'own spaces' 'the space of the access keys is refused' shoal 1 etcd --space s3-system/config
refused 2 'not a URL' 'a URL is no address' shoal 1 etcd --listen http://127.0.0.1:2379
gateway 1

check "a put has a revision above any etcd's, which a double can hold" \
    '.header.revision | tonumber | . > pow(2; 40) and . < pow(2; 41)' /kv/put '{"key": "café", "value": "blue"}'
[ "$(shoal 1 kv get k8s café)" = blue ] || fail "'shoal kv' does not see the key"
first=$(jq -r .header.revision "$work/response")
check "a revision of such an etcd counts as compacted" '.message | test("has been compacted")' \
    /kv/range '{"key": "café", "revision": 4879}'
shoal 1 kv put k8s native green >/dev/null
check "the gateway sees the keys of 'shoal kv', and none of its own" '[.kvs[].value | @base64d] == ["blue", "green"]' \
    /kv/range '{"key": "\u0000", "range_end": "\u0000"}'

large=$(head -c 750000 /dev/urandom | base64 -w 0)
check 'a large value is stored' '.header.revision' /kv/put "{\"key\": \"large\", \"value\": \"$large\"}"
[ "$(call /kv/range '{"key": "large"}' | jq -r '.kvs[0].value | @base64d')" = "$large" ] || fail 'the large value differs'
check 'a delete returns the large value' '.prev_kvs[0].value | @base64d | length == 1000000' \
    /kv/deleterange '{"key": "large", "prev_kv": true}'

check 'a lease has its chosen id' '.ID == "7"' /lease/grant '{"ID": 7, "TTL": 600}'
check 'a transaction reads its own write' '.succeeded and .responses[1].response_range.kvs[0].lease == "7"' /kv/txn '{
    "compare": [{"key": "café", "target": "VALUE", "value": "blue"}],
    "success": [{"request_put": {"key": "leased", "value": "x", "lease": 7}}, {"request_range": {"key": "leased"}}]}'
check 'a lease is renewed' '.result.TTL == "600"' /lease/keepalive '{"ID": 7}'

watch_all "$first" 1
check 'a lease is revoked' '.header.revision' /lease/revoke '{"ID": 7}'
last=$(jq -r .header.revision "$work/response")
has_all_events() {
    [ "$(jq -r '.result.events[]? | "\(.type // "PUT") \(.kv.key | @base64d)"' "$work/events" 2>/dev/null | paste -s -d ,)" = \
        'PUT café,PUT native,PUT large,DELETE large,PUT leased,DELETE leased' ]
}
wait_for 30 'a watch gets old and new events, in order' has_all_events
signal KILL "$watcher" # it would write into the next watcher's file

watch_all "$first" 60
wait_for 30 'watchers catch up' grep -q '"events"' "$work/events"
signal KILL "$watcher"
check 'a client may leave while its watchers catch up' '.header.revision' /kv/range '{"key": "café"}'

odd_key='shoal-etcd: size=00000001 lease=0000000000000000 parts=00000000000000000000\nx'
put_odd_key() {
    check 'a key may look like the label of a value' '.header.revision' \
        /kv/put "{\"key\": \"$odd_key\", \"value\": \"$(printf '%s' "$large" | head -c 40000)\"}"
}
put_odd_key

check 'a compaction succeeds' '.header.revision' /kv/compaction "{\"revision\": $last}"
check 'an earlier revision is compacted' '.code == 11 and (.message | test("has been compacted"))' \
    /kv/range "{\"key\": \"café\", \"revision\": $first}"
check 'other methods are refused by name' '.code == 12 and (.message | test("kv/unknown"))' /kv/unknown '{}'
check 'authentication is not enabled' '.code == 9' /auth/authenticate '{"name": "a", "password": "b"}'
wait_for 60 'the parts of the deleted value are removed' space_is_below 50000

shoal 1 space set k8s size=100kB >/dev/null
check 'a full space refuses a put' '.code == 8 and (.message | test("space exceeded"))' \
    /kv/put "{\"key\": \"large\", \"value\": \"$large\"}"
check 'nothing of that put is visible' '.count == null' /kv/range '{"key": "large"}'

expect 0 "Python can shut down the socket of a watch, as Patroni does" python3 -c '
import http.client, socket, sys
connection = http.client.HTTPConnection(sys.argv[1])
connection.request("POST", "/v3/watch", """{"create_request": {"key": "AA=="}}""")
assert b"created" in connection.getresponse().readline()
connection.sock.shutdown(socket.SHUT_RDWR)' "${url#http://}"

term=$(call /maintenance/status '{}' | jq -r .raftTerm)
watch_all 0 1
wait_for 30 'a watch is created' grep -q created "$work/events"
stop_node 1
wait_for 30 'a watch ends with the node' gone "$watcher"
tail -n 1 "$work/events" | jq -e '.error.code == 14' >/dev/null || fail "the end of a watch: $(cat "$work/events")"
wait_for 30 'the gateway reports that its node has stopped' status_is 503 '/health?exclude=NOSPACE'
status_is 200 /livez || fail 'the gateway is not alive'
start 1
wait_for 30 'the gateway recovers' status_is 200 '/health?exclude=NOSPACE'
curl -s "$url/metrics" | grep -q '^shoal_etcd_requests_total{method="Put",result="NO_SPACE"} 1$' || fail 'the metrics miss the refusal'
wait_for 30 'a new election raises the term' term_is_above "$term"
ok 'the gateway outlasts its node'
stop_node etcd
[ "$status" -eq 0 ] || fail "the gateway ended with status $status"

[ "$(shoal 1 space stat k8s --json | jq .leases)" -eq 0 ] || fail 'the stopped gateway is still a member'

expect 0 'the space is backed up' shoal 1 backup "$work/backup"
stop_node 1
found 2 --arcs 4
gateway 2
expect 0 'a running gateway does not prevent a restore' shoal 2 restore "$work/backup"
history_is_compacted 'the history of a restore counts as compacted'
shoal 2 space set k8s size=1GB >/dev/null
check 'a lease after the backup' '.ID == "77"' /lease/grant '{"ID": 77, "TTL": 3600}'
check 'a value beyond the saved quota' '.header' /kv/put "{\"key\": \"later\", \"value\": \"$large\", \"lease\": 77}"
first=$(jq -r .header.revision "$work/response")
stop_node etcd
expect 0 'the space is rolled back' shoal 2 restore --space k8s --overwrite "$work/backup"
gateway 2
check 'the later key is gone, at a higher revision' ".count == null and (.header.revision | tonumber) > $first" /kv/range '{"key": "later"}'
history_is_compacted 'the history before a rollback counts as compacted'
stop_node etcd
stop_node 2

found 3 --arcs 1
shoal 3 kv put k8s early old >/dev/null
first=$(shoal 3 space stat k8s --json | jq -r .revision)
shoal 3 kv put k8s early new >/dev/null
gateway 3
check 'a space with low revisions skips ahead, and keeps its history' \
    '(.header.revision | tonumber) > pow(2; 40) and (.kvs[0].value | @base64d) == "old"' \
    /kv/range "{\"key\": \"early\", \"revision\": $first}"
put_odd_key
stop_node etcd
stop_node 3
expect 0 'the node is rescued' shoal 4 rescue --from "$work/3" --yes
start 4
gateway 4
history_is_compacted 'the history before a rescue counts as compacted'
stop_node etcd
stop_node 4

found 6 --arcs 1
gateway 6
for n in 1 2 3 4; do # The space then takes many pages.
    check "large value $n is stored" '.header.revision' /kv/put "{\"key\": \"$n\", \"value\": \"$large\"}"
done
shoal 6 space set k8s history-changes=1 >/dev/null
curl -s -Z --parallel-max 4 -d '{"key": "aG90"}' "$url/v3/kv/put?[1-10000000]" >/dev/null 2>&1 &
writer=$!
pids="$pids $writer"
backup_fails() {
    rm -rf "$work/busy"
    ! shoal 6 backup "$work/busy" >/dev/null 2>"$work/stderr"
}
wait_for 120 'compactions outpace a backup' backup_fails
grep -q "space k8s was compacted .* 'shoal space set'" "$work/stderr" || fail "the backup's error: $(cat "$work/stderr")"
ok 'a backup that compactions outpace names the space and a remedy'
signal KILL "$writer"
stop_node etcd
stop_node 6

found 5 --arcs 1 --capacity 48MiB
gateway 5
printf '{"key": "aG90", "value": "%s"}' "$(printf '%s' "$large" | head -c 40000)" >"$work/put.json"
put_is() { # PATTERN: of the responses to many puts of one key
    curl -s --data-binary "@$work/put.json" "$url/v3/kv/put?[1-50]" | grep -q "$1"
}
rounds=0
until put_is 'space exceeded'; do
    rounds=$((rounds + 1))
    [ "$rounds" -lt 200 ] || fail 'a history of six times the capacity does not fill the disk'
done
wait_for 60 'the gateway frees that space by itself' put_is revision
wait_for 60 'the compaction is logged' grep -q 'a disk is full; compacting' "$work/etcd.log"
ok 'a disk that is full of history accepts writes again'
