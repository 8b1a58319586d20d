#!/bin/sh
# What release 0.3.0 adds to the earlier test_compat_commands_*.sh: the exit codes, JSON fields and ready: lines of clients,
# S3 keys, jobs, backups and the dashboard's routes, and all metric names. It must pass unchanged with every later release,
# and allows new fields and metrics. RECORD=1 writes the lists in tests/compat/0.3.0 instead of checking them.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/jobs_lib.sh"
release=0.3.0
. "$e2e/../compat/commands_lib.sh"

route() { # METHOD PATH [BODY] [STATUS]: likewise for a route of the dashboard
    local out code
    out=json/$1$(echo "${2%%\?*}" | tr / .)
    code=$(curl -s --noproxy '*' -o "$out" -w '%{http_code}' -X "$1" -H "Authorization: Bearer $token" \
        ${3:+--data-binary "$3"} "$web/api$2")
    [ "$code" = "${4:-200}" ] || fail "$1 $2: status $code: $(cat "$out")"
}

route_shows() { # PATH JQ-CONDITION
    route GET "$1"
    jq -e "$2" "json/GET$(echo "$1" | tr / .)" >/dev/null
}

swarm 2 --arcs 4 --replicas 2
exits 0 bucket create b compress=zstd
echo old | put 1 - b/f || fail "put"
echo new | put 1 - b/f || fail "put"
exits 0 kv put config key value
pin bucket-stat bucket --json --stored stat b
pin du du --json --stored b/
pin status status --json
pin peers peers --json

pin key-new key new --json --create-buckets app
pin key-allow key allow --json --read app b/public/
pin key-deny key deny --json --write app b
pin key-show key show --json --secret app
pin key-ls key ls --json
exits 0 key new other
pin key-rm key rm --json other
exits 3 key show other

exits 0 invite --client --name reader --allow read --prefix b/
pin login login --json --as reader "$(cat stdout)"
pin login-status login --json --status -s reader
pin invite-list invite --list --json
pin client-ls client ls --json
pin client-show client show --json reader
exits 0 cat -s reader b/f
exits 1 rm -s reader b/f
exits 3 client show nobody
ok "S3 keys and clients"

pin backup backup --json "$work/backup"
pin backup-verify backup --verify --json "$work/backup"
found 3 --arcs 4
await_healthy 3 1
pin restore restore -d "$work/3" --json "$work/backup"
stop_node 3
ok "backup and restore"

start_agent worker --label fast
pin job-key job --json key
pin run run --json --name once --env COLOR=blue --on fast -- echo hi
exits 42 run -- sh -c 'exit 42'
pin job-add job --json add nightly --cron '0 3 1 1 *' --on nowhere -- true
pin job-ls job --json ls --all
pin job-show job --json show once
pin job-logs job --json logs once
pin job-wait job --json wait once
pin job-stop job --json stop nightly
pin job-rm job --json rm nightly
exits 3 job show missing
pin agent-ls agent ls --json
ok "jobs"

serve s3 'ready: S3 gateway at http://'
s3=$url
serve web 'ready: http://'
web=$url
exits 0 web login --url "$web"
grep -q "^$web/login?" stdout || fail "the login link has changed: $(cat stdout)"
token=$("$SHOAL" web token)
exits 0 queue push work value
"$SHOAL" lock held -- sleep 600 &
pids="$pids $!" servers="$servers $!"
"$SHOAL" service register --foreground api 127.0.0.1:1 >/dev/null 2>&1 &
pids="$pids $!" servers="$servers $!"
wait_for 60 "the lock is held" route_shows /locks '.locks[0].entries[0]'
wait_for 60 "the service is listed" route_shows /services '.services[0].instances[0]'
wait_for 60 "the queue is listed" route_shows /queues '.queues[0]'
wait_for 60 "the pool is listed" route_shows /pools '.pools[0]'
wait_for 60 "the charts have a sample" route_shows /charts '.samples[0]'
wait_for 60 "an event has arrived" route_shows /events '.events[0]'
wait_for 60 "the releases are known" route_shows /nodes '.stale == false and .releases[0].release'
for path in /session /overview /ring /tickets /buckets '/files?prefix=b/' '/file?name=b/f' '/versions?name=b/f' /spaces \
    '/keys?space=config' /jobs '/job?name=once' '/job/log?name=once' /clients /s3-keys; do
    route GET "$path"
done
route GET /missing '' 404
route PUT '/content?name=b/g' content
route POST /share '{"name": "b/g"}'
route POST /nodes/invite '{}'
route POST /nodes/maintain '{"node": 2, "for": "1h", "dry_run": true}'
route POST /clients '{"name": "another"}'
route POST /s3-keys '{"name": "another", "bucket": "b"}'
ok "the routes of the dashboard"

wait_for 60 "the dashboard has metrics" curl -sf --noproxy '*' -o web.prom -H "Authorization: Bearer $token" "$web/metrics"
wait_for 60 "the agent writes its metrics" test -s worker/shoal_agent.prom
{
    shoal 1 metrics
    curl -s --noproxy '*' "$s3/_shoal/metrics"
    cat web.prom worker/shoal_agent.prom
} | sed -n 's/^# TYPE //p' | compare metrics.txt || fail "these metrics are missing"

pin client-revoke client revoke --json reader
pin agent-drain agent drain --json worker
compare_json
ok "the metric names and the JSON fields are unchanged"

# shellcheck disable=SC2086 # a list
signal TERM $servers
stop_agents
