#!/bin/sh
# Only a client that may write a job reads the values of its variables. The previous release submits the first version.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015 # fail exits
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
command -v curl >/dev/null || skip "curl is not installed"
need_previous
cd "$work" || exit 1
export XDG_CONFIG_HOME="$work/config"

SHOAL=$old
found 1 --arcs 4
# shellcheck disable=SC2016 # the job expands it
expect 0 "a job" shoal 1 job add app --env PASSWORD=hunter-one -- sh -c 'echo "$PASSWORD" >"$0"; exec sleep 600' "$shared/seen"
SHOAL=$new
restart_with "$new" 1
start_agent north -d "$work/1"
wait_for 60 "the job gets its variable" grep -qs hunter-one "$shared/seen"
await_ready() {
    shoal 1 job show app --json | jq -e '.tasks[0].ready' >/dev/null
}
wait_for 60 "the job is ready" await_ready
expect 0 "an update" shoal 1 job add app --env PASSWORD=hunter-two --min-healthy 1h -- sleep 600
shoal 1 kv get jobs/default job/app/fallback | grep -aq hunter-one || fail "the update has no fallback"

for rights in 'reader --allow read' 'scanner --prefix jobs/default --write-prefix inbox/' \
    'writer --prefix jobs/default' 'deployer --allow read --write-prefix jobs/default'; do
    # shellcheck disable=SC2086 # a name and options
    shoal 1 invite --client --name $rights 2>/dev/null | "$SHOAL" login --as "${rights%% *}" >/dev/null || fail "no login"
done
"$SHOAL" web -d 1 --listen 127.0.0.1:0 >web.out 2>web.log &
echo $! >web.pid
pids="$pids $!"
wait_for 60 "the dashboard is ready" grep -q '^ready:' web.out

watch_pool() { # LOGIN
    local watcher
    : >watched # The background process may open it only after the wait has read the previous login's lines.
    "$SHOAL" kv -s "$1" watch --json --prefix jobs/default job/ >>watched 2>&1 &
    watcher=$!
    pids="$pids $watcher"
    wait_for 60 "the watch lists the job" grep -aq '"listed": *true' watched
    kill "$watcher"
    cat watched
}

read_by() { # WAY LOGIN
    case $1 in
    show) "$SHOAL" job -s "$2" show app ;;
    json) "$SHOAL" job -s "$2" show --json app ;;
    spec | fallback) "$SHOAL" kv -s "$2" get jobs/default "job/app/$1" ;;
    txn) echo '{"space": "jobs/default", "then": [{"get": "job/", "prefix": true}]}' | "$SHOAL" txn -s "$2" | decoded ;;
    list) "$SHOAL" kv -s "$2" ls --json jobs/default | decoded ;;
    watch) watch_pool "$2" | decoded ;;
    web)
        curl -s --noproxy '*' -H "Authorization: Bearer $("$SHOAL" web -s "$2" token)" \
            "$(sed -n 's/^ready: //p' web.out)/api/job?name=app"
        ;;
    esac
}

# Binary values are printed in hexadecimal.
decoded() {
    python3 -c 'import re, sys; print(re.sub("(?:[0-9a-f]{2}){50,}", lambda m: str(bytes.fromhex(m[0])), sys.stdin.read()))'
}

for way in show json spec fallback txn list watch web; do
    for login in reader scanner; do
        read_by $way $login >seen
        grep -aq PASSWORD seen && ! grep -aq hunter seen || fail "$way as $login: $(cat seen)"
    done
    for login in writer deployer; do
        read_by $way $login >seen
        grep -aq PASSWORD=hunter seen || fail "$way hides the value from $login"
    done
    ok "$way"
done
refused 1 'write access' "an export by a reader" "$SHOAL" job -s reader export app
"$SHOAL" job -s writer export app | grep -q hunter-two || fail "a writer's export lacks the value"
echo '{"space": "jobs/default", "if": [{"key": "job/app/spec", "value": "x"}], "then": [{"get": "turn"}]}' >guess
refused 1 'write access' "a reader's comparison" "$SHOAL" txn -s reader guess
expect 4 "a writer's comparison" "$SHOAL" txn -s writer guess
! grep hunter 1.log north.log web.log || fail "a log has the value"
stop_node web
stop_agents
