#!/bin/sh
# shoal serve: its settings, declarations, probes and signals, and a store that grows from one node to three.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015 # fail exits
. "$(dirname "$0")/lib.sh"
command -v curl >/dev/null || skip "curl is not installed"
command -v dig >/dev/null || skip "dig is not installed"
cd "$work" || exit 1

export SHOAL_LISTEN=127.0.0.1:0 SHOAL_S3_LISTEN=127.0.0.1:0 SHOAL_WEB_LISTEN=127.0.0.1:0 SHOAL_PROBE_LISTEN=127.0.0.1:0
export SHOAL_ARCS=4 SHOAL_ACCESS_KEY=admin SHOAL_SECRET_KEY_FILE=secret SHOAL_BUCKETS='photos, backups'
export SHOAL_PORT=tcp://192.0.2.1:3900 SHOAL_S3_PORT=tcp://192.0.2.1:3900 SHOAL_SERVICE_HOST=192.0.2.1 SHOAL_ZONE=
echo first-secret >secret

launch_serve() { # N [VARIABLE=VALUE...] [WRAPPER...]
    local n=$1
    shift
    : >"$n.out"
    env SHOAL_DATA="$work/$n" "$@" "$SHOAL" serve </dev/null >>"$n.out" 2>>"$n.log" &
    echo $! >"$n.pid"
    pids="$pids $!"
}

printed() { # N PATTERN
    running "$(pid_of "$1")" || fail "serve $1 has exited"
    grep -q "$2" "$1.out"
}

serve() { # N [VARIABLE=VALUE...] [WRAPPER...]
    launch_serve "$@"
    wait_for 60 "serve $1 is ready" printed "$1" '^serving:'
}

url_of() { # N TEXT: from the last line that begins with "ready: TEXT"
    sed -n "s/^ready: $2\(http.*\)/\1/p" "$1.out" | tail -n 1
}

request() { # CURL-ARGUMENT...: prints the status
    curl -s --noproxy '*' --max-time 60 -o body -w '%{http_code}' "$@"
}

probe() { # N PATH STATUS [PATTERN]
    [ "$(request "$(url_of "$1" 'probes at ')$2")" = "$3" ] && grep -q "${4:-}" body
}

s3() { # N STATUS PATH [CURL-ARGUMENT...]
    local url wanted=$2
    url=$(url_of "$1" 'S3 gateway at ')$3
    shift 3
    [ "$(request --aws-sigv4 aws:amz:us-east-1:s3 --user "admin:$(cat secret)" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@" "$url")" = "$wanted" ]
}

children() { # PID: prints "PID (NAME) STATE" for each
    cat /proc/[0-9]*/stat 2>/dev/null | awk -v parent="$1" '$4 == parent { print $1, $2, $3 }'
}

child() { # N NAME
    children "$(pid_of "$1")" | sed -n "s/ (shoal-$2) .*//p"
}

exits_with() { # N STATUS
    wait_for 60 "serve $1 exits" gone "$(pid_of "$1")"
    wait "$(pid_of "$1")"
    status=$?
    [ "$status" -eq "$2" ] || fail "serve $1 has exited with status $status, not $2"
}

# --- bad settings ---

bad() { # PHRASE VARIABLE=VALUE...
    local phrase=$1
    shift
    refused 2 "$phrase" "$*" env "$@" timeout 60 "$SHOAL" serve -d bad
    [ ! -e bad ] || fail "a refused start has created the directory"
}
bad 'needs both' SHOAL_ACCESS_KEY=
bad 'only one of' SHOAL_SECRET_KEY=second-secret
bad 'No such file' SHOAL_SECRET_KEY_FILE=missing
bad '8 to 128' SHOAL_SECRET_KEY_FILE= SHOAL_SECRET_KEY=short
run env SHOAL_SECRET_KEY_FILE= SHOAL_SECRET_KEY='padded secret ' SHOAL_BUCKETS=_ "$SHOAL" serve -d unused
grep -q 'ends with a blank' "$work/stderr" || fail "a padded secret causes no warning: $(cat "$work/stderr")"
bad 'not a bucket name' SHOAL_BUCKETS=photos,Backups
bad 'line 2: expected three words' SHOAL_KEYS="$(printf '# comment\nwiki a long secret wiki')"
bad 'declared twice' SHOAL_KEYS='admin long-secret wiki'
bad 'after a colon' SHOAL_KEYS='wiki long-secret wiki:all'
bad 'takes one right' SHOAL_KEYS='wiki long-secret wiki:read,write'
bad 'whole bucket' SHOAL_KEYS='wiki long-secret wiki/a:owner'
bad 'third word' SHOAL_KEYS='wiki long-secret wiki,'
bad 'line 1' SHOAL_KEYS='wiki wiki-files Misplaced_Secret'
! grep -q Misplaced stderr || fail "an error quotes a secret"
bad 'true or false' SHOAL_WEB_OPEN_METRICS=maybe
expect 2 "a bad ticket" env SHOAL_JOIN=mistyped timeout 60 "$SHOAL" serve -d bad
[ ! -e bad ] || fail "a node with a ticket has founded a swarm"
mkdir unmounted
expect 1 "a peer keeps an empty volume from founding a swarm" \
    env SHOAL_ARCS= SHOAL_PEER=127.0.0.1:7440 timeout 60 "$SHOAL" serve -d unmounted
grep -q 'holds no node' stderr || fail "the error does not say that the volume is empty"
expect 2 "a gateway that cannot start stops the rest" timeout 60 "$SHOAL" serve -d bad --s3-timeout never
grep -q 'begin with --s3-' stderr || fail "the error does not name the prefix of the options"
grep -q 'shutting down' stderr || fail "the node was not stopped in order"

# --- one node ---

serve 1 SHOAL_S3_DOMAIN=a.test,b.test SHOAL_WEB_OPEN_METRICS=true SHOAL_BUCKET=mistyped SHOAL_BUCKET_KEYS="$work/keys" \
    SHOAL_S3_SSE_KEYS="$("$SHOAL" sse-key add - first)"
[ "$(grep -o 'ignoring SHOAL_[A-Z0-9_]*' 1.log | grep -E 'BUCKET|PORT|SERVICE|SSE')" = 'ignoring SHOAL_BUCKET' ] ||
    fail "only the mistyped variable deserves a warning"
s3 1 200 /photos/a --upload-file secret && s3 1 200 /a -H 'Host: photos.b.test' && cmp body secret || fail "S3: $(cat body)"
s3 1 200 / && grep -q '<Name>backups<' body && s3 1 200 /third -X PUT || fail "the declared buckets: $(cat body)"
[ "$(request "$(url_of 1 '')/metrics")" = 200 ] || fail "the dashboard: $(cat body)"
wait_for 30 "the status is ok" says 1 0 '^ok'
probe 1 /healthz 200 && probe 1 '/readyz?verbose' 200 && probe 1 /other 404 || fail "the probes: $(cat body)"
probes=$(url_of 1 'probes at ')
expect 0 "check" "$SHOAL" serve check --probe-listen "${probes#http://}"

kill -KILL "$(child 1 s3)"
wait_for 30 "the gateway is restarted" s3 1 200 /photos/a
s3 1 200 /third/a --upload-file secret -H 'x-amz-server-side-encryption: AES256' && s3 1 200 /third/a && cmp body secret ||
    fail "SSE-S3: $(cat body)"
[ "$(request "$(url_of 1 '')/api/content?name=third/a" -T secret -H "Authorization: Bearer $(shoal 1 web token)")" = 200 ] &&
    [ "$(stat_json 1 third/a .encryption)" = SSE-S3 ] || fail "the dashboard lacks the master keys: $(cat body)"
signal HUP "$(pid_of 1)"
wait_for 30 "SIGHUP reaches the node" grep -q 'received SIGHUP' 1.log
kill -STOP "$(child 1 node)"
probe 1 /healthz 503 'does not respond' || fail "a hung node is alive"
kill -CONT "$(child 1 node)"
wait_for 30 "the node responds again" probe 1 /readyz 200
[ "$(grep -c 'has exited' 1.log)" -eq 1 ] || fail "SIGHUP has ended a process"
ok "a killed gateway, SIGHUP and a hung node"

for process in 's3:S3 gateway' web:dashboard; do
    kill -STOP "$(child 1 "${process%:*}")"
    for path in /healthz /readyz; do
        wait_for 60 "$path notices a hung ${process#*:}" probe 1 $path 503 "${process#*:} does not respond"
    done
    kill -CONT "$(child 1 "${process%:*}")"
    wait_for 60 "the ${process#*:} responds again" probe 1 /readyz 200
done
wait_for 30 "a member" probe 1 "/member/$(status_json 1 '.members[0].name')" 200 yes
wait_for 30 "no member" probe 1 /member/nobody 200 no
ok "hung gateways"

revision=$(shoal 1 kv ls s3-system/config --json)
gateway=$(child 1 s3)
kill -STOP "$gateway"
signal TERM "$(pid_of 1)"
wait_for 30 "a stopping store is not ready" probe 1 /readyz 503 stopping
refused 1 'not ready' "check" "$SHOAL" serve check --probe-listen "${probes#http://}"
same 1 photos/a secret || fail "the node has stopped before its gateway"
kill -CONT "$gateway"
exits_with 1 0

# --- gateways wait for their node ---

for gateway in s3 web; do
    expect 5 "$gateway does not wait for a mistyped directory" "$SHOAL" $gateway -d nowhere --listen 127.0.0.1:0
    "$SHOAL" $gateway -d 1 --listen 127.0.0.1:0 >$gateway.out 2>$gateway.log &
    echo $! >$gateway.pid
    pids="$pids $!"
    wait_for 30 "$gateway waits" grep -q 'waiting for a node' $gateway.log
    signal HUP "$(pid_of $gateway)"
done
stop_node web
[ "$status" -eq 0 ] || fail "a waiting gateway has stopped with status $status"
serve 1
wait_for 30 "the waiting gateway serves" printed s3 '^ready:'
stop_node s3
[ "$(shoal 1 kv ls s3-system/config --json)" = "$revision" ] || fail "a second start has changed the key"
ok "a stop in order, gateways that wait, and a second start"

# --- gateways that are off by default ---

resolves() { # N
    local port
    port=$(sed -n 's/^ready: DNS at .*://p' "$1.out" | tail -n 1)
    [ "$(dig -r @127.0.0.1 -p "$port" +short web.service.corp)" = 10.0.0.1 ]
}

# The key is "a" and the value "b", in base64.
etcd_stores() { # N
    [ "$(request --data '{"key":"YQ==","value":"Yg=="}' "$(url_of "$1" 'etcd gateway at ')/v3/kv/put")" = 200 ]
}

[ -z "$(child 1 dns)$(child 1 etcd)" ] || fail "a gateway runs without an address"
serve 4 SHOAL_DNS_TTL=5s
grep -q "options of 'shoal dns', which is off" 4.log || fail "the options of a gateway that is off cause no warning"
stop_node 4
if unshare --net --map-root-user true 2>/dev/null; then
    run timeout 60 unshare --net --map-root-user sh -c 'ip link set lo up && exec "$@"' sh \
        "$SHOAL" serve -d open --etcd-listen 0.0.0.0:0
    grep -q -- --client-ca stderr && grep -q 'etcd gateway has exited.*stopping' stderr ||
        fail "an etcd gateway on all addresses needs no certificates: $(cat stderr)"
fi

serve 4 SHOAL_DNS_LISTEN=127.0.0.1:0 SHOAL_DNS_DOMAIN=corp SHOAL_ETCD_LISTEN=127.0.0.1:0 SHOAL_ETCD_SPACE=k8s
shoal 4 kv put service/web 10.0.0.1:80 '{"state":"passing"}' >/dev/null
wait_for 30 "the DNS gateway serves" resolves 4
wait_for 30 "the etcd gateway serves" etcd_stores 4
[ "$(shoal 4 kv get k8s a)" = b ] || fail "the etcd gateway uses another space"
kill -KILL "$(child 4 dns)" "$(child 4 etcd)"
wait_for 30 "the DNS gateway is restarted" resolves 4
wait_for 30 "the etcd gateway is restarted" etcd_stores 4
signal HUP "$(pid_of 4)"
for process in dns:DNS etcd:etcd; do
    kill -STOP "$(child 4 "${process%:*}")"
    wait_for 60 "a hung ${process#*:} gateway" probe 4 /healthz 503 "${process#*:} gateway does not respond"
    kill -CONT "$(child 4 "${process%:*}")"
    wait_for 60 "all processes report that they run" probe 4 /healthz 200
done
[ "$(grep -c 'has exited' 4.log)" -eq 2 ] || fail "SIGHUP has ended a process"
signal TERM "$(pid_of 4)"
exits_with 4 0
ok "gateways that are off by default"

# --- three nodes ---

shoal 1 invite --uses 2 >ticket
echo second-secret >secret
launch_serve 2 SHOAL_JOIN_FILE=ticket SHOAL_BUCKETS=photos,music SHOAL_WEB_LISTEN=off
serve 3 SHOAL_JOIN="$(cat ticket)" SHOAL_BUCKETS=photos,music SHOAL_WEB_LISTEN=off
wait_for 60 "serve 2 is ready" printed 2 '^serving:'
[ -z "$(child 2 web)" ] || fail "a dashboard that is off runs"
has_three_replicas() { # N
    says "$1" 0 '^ok' && grep -q '^replicas  3' stdout
}
for n in 1 2 3; do
    wait_for 60 "three replicas" has_three_replicas $n
done
kill -KILL "$(child 1 node)"
exits_with 1 137
wait_for 30 "two of three nodes are ready" probe 2 /readyz 200
wait_for 30 "the new secret reads the old file" s3 2 200 /photos/a
stop_node 3
wait_for 30 "a node without a quorum is not ready" probe 2 /readyz 503 'no quorum'
probe 2 /healthz 200 || fail "a node without a quorum is not alive"
ok "growth to three replicas, and the probes while nodes fail"

node=$(child 2 node)
kill_nodes 2
has_exited() { # PID
    ! grep -qs '^State:.[^Z]' "/proc/$1/status"
}
wait_for 30 "the node stops when its parent is killed" has_exited "$node"

# --- keys for applications, and outdated settings ---

declare_keys() { # N LINES [VARIABLE=VALUE...]: starts or restarts the node
    local n=$1 lines=$2
    shift 2
    [ ! -e "$n.pid" ] || stop_node "$n"
    serve "$n" SHOAL_KEYS="$lines" SHOAL_WEB_LISTEN=off SHOAL_S3_LISTEN=off SHOAL_LISTEN="$host:1745$n" "$@"
}

key_is() { # NAME TEXT WHAT
    shown=$(shoal 8 key show --secret --json "$1" |
        jq -r '[.secret_key, (.rights[] | "\(.bucket)/\(.prefix):\(.allow | join("+"))")] | join(" ")')
    [ "$shown" = "$2" ] || fail "$3: $shown"
    ok "$3"
}

host=127.$((128 + $$ / 65536 % 64)).$(($$ / 256 % 256)).$(($$ % 256)) # apart from the addresses of other tests
wide='wiki secret-one wiki,photos/a/:read' narrow='wiki secret-one wiki'
declare_keys 8 "$(printf '%s\r\n\n  shop\tsecret-shop shop:owner' "$wide")"
key_is wiki 'secret-one wiki/:read+write photos/a/:read' "a key with two buckets"
key_is shop 'secret-shop shop/:read+write+owner' "a second key"
[ "$(shoal 8 bucket ls | grep -cE '\<(wiki|shop)\>')" -eq 2 ] || fail "the buckets of the keys are missing"
shoal 8 key deny wiki wiki/private/ >/dev/null || fail "no denial"
declare_keys 8 "$narrow"
declare_keys 9 "$wide" SHOAL_JOIN="$(shoal 8 invite)"
declare_keys 9 "$wide"
key_is wiki 'secret-one wiki/:read+write wiki/private/:' "outdated settings return no right, and a denial stays"
grep -q 'wiki has other rules' 9.log || fail "ignored rights cause no warning"
declare_keys 8 "$wide"
key_is wiki 'secret-one wiki/:read+write photos/a/:read wiki/private/:' "a change back to earlier rights"

shoal 8 kv rm --prefix s3-system/config key-used/ >/dev/null || fail "the marks, which 0.4.0 does not write, remain"
declare_keys 8 'wiki secret-two wiki' SHOAL_SECRET_KEY_FILE= SHOAL_SECRET_KEY=third-secret
declare_keys 9 "$wide"
key_is wiki 'secret-two wiki/:read+write wiki/private/:' "a replaced secret does not return"
key_is admin 'third-secret */:read+write+owner' "nor does that of the main key"
grep -q 'ignoring the declared key admin' 9.log || fail "an outdated secret causes no warning"
shoal 8 key rm wiki >/dev/null 2>warning || fail "the key is not removed"
grep -q 'delete the key wiki from SHOAL_KEYS' warning || fail "the removal of a declared key causes no warning"
declare_keys 9 'wiki secret-two wiki'
refused 3 'no key named' "a removed key does not return" shoal 8 key show wiki
! grep 'removed key wiki is back' 8.log 9.log || fail "a key that was never removed causes a warning"
declare_keys 9 'wiki secret-three wiki'
grep -q 'removed key wiki is back' 9.log || fail "a removed key returns with a new secret, and without a warning"
declare_keys 9 'admin third-secret photos:read' SHOAL_ACCESS_KEY=root
grep -q 'admin owns the bucket photos' 9.log || fail "the rights of a former main key cause no warning"
echo secret-old | shoal 8 key import mail >/dev/null && rotated=$(shoal 8 key rotate --json mail | jq -r .secret_key) ||
    fail "no rotation"
declare_keys 9 'mail secret-old photos'
key_is mail "$rotated" "a secret without a mark does not return after a rotation"
shoal 8 space rm --all s3-system/config >/dev/null || fail "the configuration is not removed"
declare_keys 9 'mail secret-old photos' SHOAL_S3_LISTEN=127.0.0.1:0
s3 9 403 /photos/any || fail "keys that were declared again work without their policies"
reports_lost_rules() {
    shoal 8 status | grep -q '^degraded: .*policies are lost'
}
wait_for 30 "the status reports the lost configuration" reports_lost_rules
shoal 8 key review --yes >/dev/null || fail "the review is not accepted"
wait_for 30 "the gateway opens" s3 9 404 /photos/any
stop_node 9
stop_node 8

# --- identical nodes with one secret ---

head -c 32 /dev/urandom | od -An -v -tx1 | tr -d ' \n' >swarm-secret
replica() { # N
    mkdir "$1"
    launch_serve "$1" SHOAL_LISTEN="$host:1745$1" SHOAL_PEERS="$host:17455,$host:17456,$host:17457" SHOAL_EXPECT=3 \
        SHOAL_SWARM_SECRET="$(cat swarm-secret)"
    wait_for 60 "serve $1 has probes" printed "$1" '^ready: probes'
}
replica 5
replica 6
probe 5 /healthz 200 && wait_for 30 "a node without a swarm is not ready" probe 5 /readyz 503 'waiting for the node' ||
    fail "a node without a swarm is not alive"
replica 7
for n in 5 6 7; do
    wait_for 60 "serve $n is ready" printed $n '^serving:'
    wait_for 30 "node $n has the key and the buckets" s3 $n 200 /backups/$n --upload-file secret
done
[ "$(shoal 5 ls backups/ | wc -l)" -eq 3 ] || fail "the nodes are not one swarm"
ok "three identical nodes"

node=$(child 7 node)
kill -STOP "$node"
rm 7/meta/data.mdb
touch 7/meta/data.mdb
kill -CONT "$node"
wait_for 30 "the node holds its deleted file" grep -q 'not saved yet' 7.log
probe 7 /healthz 200 && probe 7 /readyz 503 || fail "a node with deleted files must be alive, but not ready"
rm 7/meta/data.mdb
exits_with 7 1
replica 7
wait_for 60 "serve 7 is ready again" printed 7 '^serving:'
wait_for 30 "node 7 has its data" s3 7 200 /backups/7
ok "a volume that is deleted under its node"

# --- PID 1 ---

if unshare --pid --mount-proc --fork true 2>/dev/null; then
    serve 4 unshare --pid --mount-proc --kill-child
    init=$(children "$(pid_of 4)" | cut -d ' ' -f 1)
    nsenter --target "$init" --pid sh -c 'true & exit' || fail "no orphan"
    has_no_orphan() {
        ! children "$init" | grep -qv ' (shoal-.*) [^Z]$'
    }
    wait_for 30 "PID 1 reaps orphans" has_no_orphan
    kill -TERM "$init"
    exits_with 4 0
    ok "PID 1"
fi
