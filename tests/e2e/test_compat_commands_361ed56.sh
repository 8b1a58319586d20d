#!/bin/sh
# Uses every command as a script written for release 361ed56 would: exit codes, JSON fields, columns, metric names and
# the ready: line. It passes with the program of that release, and must pass unchanged with every later one. It checks
# no prose, and allows new JSON fields and new metrics.
# shellcheck shell=dash disable=SC2154,SC2016 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1
export SHOAL_DATA="$work/1"

exits() { # CODE ARGUMENT...
    local wanted=$1
    shift
    last="shoal $*"
    run "$SHOAL" "$@"
    [ "$status" -eq "$wanted" ] || fail "$last: exit status $status, not $wanted: $(cat stderr)"
}

# These three check the output of the last command.
prints() { # PATTERN: for a whole line
    grep -qxE -- "$1" stdout || fail "$last: no line matches '$1' in: $(cat stdout)"
}

holds() { # JQ-CONDITION
    [ "$(jq "$1" stdout | sort -u)" = true ] || fail "$last: not true: $1 in: $(cat stdout)"
}

fields() { # JQ-PATH FIELD...
    local path=$1
    shift
    holds "(\"$*\" | split(\" \")) - ($path | keys) == []"
}

time='[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:]{8}Z'
version='[0-9a-f]{32}'
digest=f3c3baa559679136043f569ff4910d7556ce2f66b284f3cdcbb59484aaadb0bf
echo hi >f

exits 0 version; prints 'shoal [0-9]+\.[0-9]+\.[0-9]+'
exits 0 help; prints ' +shoal put +.*'
exits 0 help put
exits 2 frobnicate
exits 2 ls --frobnicate
exits 5 status
exits 0 init --arcs 4 --replicas 3 --json; fields . swarm node id arcs replicas; holds '.arcs == 4 and .node == 1'
start 1 --name one --zone a --capacity 1GB --out-after 1h --reads quorum --log json
grep -qxE 'ready: node 1 \([0-9a-f]{12}\) of swarm [0-9a-f]{12} at 127\.0\.0\.1:[0-9]+, 4 arcs, 3 replicas' 1.out ||
    fail "the ready: line has changed: $(cat 1.out)"
exits 0 invite --expires 30m --uses 4; prints 'shoal[0-9][A-Za-z0-9_-]+'
cp stdout ticket
start 2 --join "$(cat ticket)" --name two
start 3 --join-file ticket --name three
await_healthy 1 3
cp 1.log stdout; last='the JSON log'; fields . time level kind message
exits 0 invite --list; prints "$version +1 +one +$time +$time +2"
exits 0 invite --list --json; fields '.[0]' id by by_name made expires uses over
exits 0 invite --revoke "$(jq -r '.[0].id' stdout)"
ok "init, node, invite"

exits 0 bucket create b versions=3 keep=1d
exits 0 put --json --meta content-type=text/plain f b/f; fields . name version size already_stored
first=$(jq -r .version stdout)
exits 4 put --if-absent f b/f
exits 0 put --if-version "$first" f b/f
exits 4 put --if-version "$first" f b/f
exits 0 put --stdin-from b/d/out -- echo hi
exits 0 get b/f -; prints hi
exits 0 get --version "$first" --range 1-2 b/f -; prints i
exits 3 get b/missing -
exits 0 cat b/f; prints hi
exits 0 digest f; prints "$digest  f"
exits 0 ls b/; prints b/d/; prints b/f
exits 0 ls -l --digest b/; prints " +3  $time  $digest  b/f"
exits 0 ls --versions b/; prints "$first  kept  b/f"
exits 0 ls -r --json b/; fields '.[0]' name size modified version digest; holds 'map(.name) == ["b/d/out", "b/f"]'
exits 0 du b/; prints ' +6 B +2  b/'
exits 0 du --json b/; holds '.[-1] | .name == "b/" and .files == 2 and .size == 6'
exits 0 stat b/f; prints "digest +$digest"; prints "version +$version"; prints "modified +$time"; prints 'size +3 .*'
exits 0 stat --json --version "$first" b/f; holds '.meta["content-type"] == "text/plain" and .type == "file"'
fields . name size modified version digest composed chunks inline arc leader replicas chunk_replicas_min mode changed
exits 3 stat b/missing
exits 0 cp b/f b/copy
exits 4 cp --if-absent b/f b/copy
exits 0 mv b/copy b/moved
exits 3 cat b/copy
exits 0 compose b/both b/f b/moved
exits 0 stat --json b/both; holds '.size == 6'
exits 0 rm b/moved
exits 3 rm b/moved
exits 0 undo b/moved
exits 0 rm --now b/moved
exits 3 undo b/moved
mkdir tree && cp f tree/a && cp f tree/b && cp f tree/c.tmp
exits 0 put -r --json --exclude '*.tmp' tree t/; fields . stored failed size already_stored; holds '.stored >= 2'
rm tree/b
exits 0 sync --delete --checksum --exclude '*.tmp' tree t/
exits 0 get -r t/ fetched
exits 0 sync --back synced t/
[ "$(echo fetched/* synced/*)" = 'fetched/a synced/a' ] || fail "get -r or sync returned other files"
exits 0 rm -r t/
exits 0 bucket set b files=100 size=1GB
exits 0 bucket ls; prints ' +3 +12 B  b'
exits 0 bucket --json stat b; holds '.keep_seconds == 86400 and .size_max == 1000000000'
fields . name files size kept_versions kept_size versions files_max
exits 0 bucket create empty
exits 0 bucket rm empty
ok "file commands"

exits 0 kv --json put s k v; fields . revision
revision=$(jq .revision stdout)
exits 4 kv put s k w --if-absent
exits 0 kv put s k w --if-revision "$revision"
exits 0 kv get s k --at "$revision"; prints v
exits 0 kv --json get s k; fields . key value revision created version; holds '.value == "w" and .version == 2'
exits 3 kv get s missing
exits 0 kv put s l v --lease 1h; prints '[0-9]+'
exits 0 kv renew s "$(cat stdout)"
exits 0 kv ls s; prints k
"$SHOAL" kv watch s >events &
watcher=$!
pids="$pids $watcher"
wait_for 20 "kv watch lists the keys" grep -q '"listed"' events
signal TERM "$watcher"
cp events stdout; last='kv watch'; holds 'select(.key == "k") | .value == "w"'; holds 'select(.reset) | .reset'
exits 0 kv rm s l
exits 0 space set s size=1MiB
exits 0 space ls; prints ' +1 +66 B  s'
exits 0 space --json stat s
fields . name keys size size_max revision incarnation oldest changes changes_size leases late_ends watchers
exits 0 counter add c 5 --id once; prints 5
exits 0 counter add c 5 --id once; prints 5
exits 4 counter add c 5 --most 9
exits 0 counter set c 7
exits 0 counter --json get c; fields . value revision; holds '.value == 7'
echo '{"space": "s", "if": [{"key": "k", "value": "w"}], "then": [{"put": "k", "value": "x"}, {"get": "k"}]}' >txn.json
exits 0 txn txn.json; fields . held revision changes more rows; holds .held
exits 4 txn txn.json; holds '.held == false'
exits 0 kv put spare k v
exits 4 space rm spare
exits 0 space rm spare --all
exits 9 lock l -- sh -c 'echo "$SHOAL_LOCK $SHOAL_FENCE"; exit 9'; prints 'l [0-9]+'
exits 127 lock l -- ./no-such-command
exits 0 lock --json --ttl 1h acquire l; fields . token holds
token=$(jq .token stdout)
exits 0 lock --json l; fields '.[0]' name token holds shared who
exits 0 lock ls; prints "l +$token  .*"
exits 75 lock --wait 100ms l -- true
exits 0 lock renew l "$token"
exits 0 lock release l "$token"
exits 4 lock renew l "$token"
exits 0 semaphore --limit 2 m -- echo in; prints in
exits 0 elect --as me e -- "$SHOAL" elect --json e; holds '.[0] | .who == "me" and .holds'
exits 0 barrier --parties 1 r
exits 75 barrier --parties 2 --wait 100ms r2
exits 0 queue --json push q a; fields . revision
exits 0 queue --json take q --ttl 1h; fields . value receipt try
exits 0 queue --json ack q "$(jq -r .receipt stdout)"; fields . 'done'
exits 0 queue push q b
exits 0 queue ls q; prints b
exits 0 queue pop q -- sh -c 'echo "$SHOAL_TRY $(cat)"'; prints '1 b'
exits 3 queue pop q
exits 75 queue pop q -- true
exits 0 service register web 127.0.0.1:1 --tag blue --weight 2
exits 0 service ls web; prints 'passing +2  127\.0\.0\.1:1.*'
exits 0 service resolve web; prints '127\.0\.0\.1:1'
exits 0 service --json resolve web; fields . address state weight stale
exits 0 service deregister web 127.0.0.1:1
exits 3 service resolve web
ok "coordination commands"

exits 0 bench --seconds 1 --clients 1 --keys 4 --json write
fields . ops_per_second mib_per_second latency_ms errors seconds; fields .latency_ms p50 p95 p99 p999 max
exits 0 metrics
sed -n 's/^# TYPE //p' stdout | sort | comm -13 - "$e2e/../compat/361ed56/metrics.txt" >missing
[ ! -s missing ] || fail "metrics are missing: $(cat missing)"
await_healthy 1 3
exits 0 status; prints ok; prints ' +node +name +id +address +zone +state +seen +used of capacity +leaders +replicas'
prints '\* +1 +one +[0-9a-f]{12} +127\.0\.0\.1:[0-9]+ +a +up +alive .* [0-9]+ +5'
exits 0 status --json --all; fields . verdict time swarm self epoch replicas clocks_differ_ms arcs copies damage members
fields .verdict state reasons; fields .arcs total healthy under_replicated leaderless
fields .damage state chunks journal replicas local; fields .damage.state found mended
fields '.members[0]' node name id addr zone state alive capacity leaders replicas clock_off used disk clock_ms damage \
    silent_ms out_ms maintenance_ms scrub
fields '.members[0].scrub' running 'done' rows chunks damaged last
exits 0 peers; prints ' *node +name +heard +way +address'
exits 0 peers --json; fields '.[0]' node name heard silent_ms way tried listed said known
exits 0 scrub --now --rate 10MiB
exits 0 ok-to-stop two
exits 0 maintain two --for 30m
exits 0 maintain two --end
exits 0 set 2 name=second capacity=2GB
exits 0 drain --dry-run second
await_healthy 1 3
stop_node 3
[ "$status" -eq 0 ] || fail "a node ends with status $status after SIGTERM"
wait_for 60 "status reports the stopped node" says 1 7 '^degraded'
exits 7 status --json; fields '.verdict.reasons[0]' name state what remedy
exits 1 ok-to-stop second
exits 0 rescue -d "$work/3"
exits 0 remove three
exits 0 drain second
wait_for 60 "the drained node ends" gone "$(pid_of 2)"
ok "administration commands"
