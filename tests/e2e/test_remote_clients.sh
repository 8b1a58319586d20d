#!/bin/sh
# Remote clients: tickets, login, the choice of swarm, rights, audit events, revocation and the refreshed list of nodes.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config"
logins=$XDG_CONFIG_HOME/shoal

ticket() { # [OPTION...]
    shoal 1 invite --client "$@" || fail "no client ticket"
}

log_in() { # NAME [OPTION...]
    local name=$1
    shift
    ticket "$@" | "$SHOAL" login --as "$name" >/dev/null || fail "$name cannot log in"
}

is_cut_off() { # LOGIN
    run "$SHOAL" login --status -s "$1"
    [ "$status" -eq 1 ] && grep -q 'was revoked, has expired' "$work/stderr"
}

audited() { # PATTERN
    cat "$work"/[0-9].log | grep -qE " audit: $1" || fail "no audit event matches: $1"
}

found 1 --arcs 16

# --- tickets ----------------------------------------------------------------------------------------------------------

refused 2 "need --client" "rights on a node's ticket" shoal 1 invite --prefix app/
refused 2 "prefixes cannot limit" "an admin with a prefix" shoal 1 invite --client --allow admin --prefix app/
refused 2 "prefix 'App/': invalid" "a prefix that no name has" shoal 1 invite --client --prefix App/
refused 2 "not a pattern" "a pattern as a prefix" shoal 1 invite --client --prefix 'app/*'
refused 2 "no ticket found" "text that is no ticket" "$SHOAL" login hello
for_node=$(shoal 1 invite)
for_client=$(ticket --allow admin --name boss)
refused 1 "ticket is for a node" "a node's ticket at a login" "$SHOAL" login "$for_node"
refused 1 "not for a client" "the same with the digit changed" "$SHOAL" login "shoal3${for_node#shoal2}"
refused 2 "for a remote client" "a client's ticket at a join" "$SHOAL" node -d "$work/guest" --join "$for_client"
refused 1 "ticket was revoked" "the same with the digit changed" \
    timeout 60 "$SHOAL" node -d "$work/guest" --listen 127.0.0.1:0 --join "shoal2${for_client#shoal3}"
[ "$(shoal 1 invite --list --json | jq -r '[.[].client.access] | sort | join(",")')" = ,admin ] ||
    fail "invite --list does not tell the two kinds of ticket apart"

# --- login and the choice of swarm ------------------------------------------------------------------------------------

refused 1 "cannot create the directory" "a login that cannot be stored" \
    env XDG_CONFIG_HOME=/dev/null "$SHOAL" login "$for_client"
expect 0 "the ticket is still valid, also quoted" "$SHOAL" login "> \"$for_client\""
[ "$(stat -c %a "$logins" "$logins/default.credentials" | xargs)" = "700 600" ] || fail "the login is not private"
refused 4 "login named default exists" "a second login without a name" "$SHOAL" login "$for_client"
refused 1 "already used" "a used ticket" "$SHOAL" login --as other "$for_client"
refused 4 "already has this name" "a ticket for a taken name" "$SHOAL" invite --client --name boss
expect 0 "the only login is used by itself" "$SHOAL" client ls
refused 5 "$work/none" "SHOAL_DATA keeps its meaning" env SHOAL_DATA="$work/none" SHOAL_SWARM=default "$SHOAL" client ls
refused 2 "exclude each other" "-d with -s" shoal 1 client ls -s default
log_in app --allow Write --prefix s3://app --prefix logs/app-
refused 1 "several logins" "two logins need a choice" "$SHOAL" client ls
refused 1 "no login named typo" "an unknown login" "$SHOAL" -s typo client ls
expect 0 "SHOAL_SWARM chooses" env SHOAL_SWARM=default "$SHOAL" client show --json app
[ "$(jq -c '[.access, .prefixes, .expires]' "$work/stdout")" = '["write",["app/","logs/app-"],null]' ] ||
    fail "client show does not print the granted rights"
chmod 640 "$logins/app.credentials"
refused 1 "chmod 600" "a login that others can read" "$SHOAL" login --status -s app
chmod 600 "$logins/app.credentials"

"$SHOAL" invite -s default --client --allow read | "$SHOAL" login --as ci --print >"$work/ci" || fail "no credentials"
[ ! -e "$logins/ci.credentials" ] || fail "--print has stored a login"
expect 0 "credentials from a file" env SHOAL_CREDENTIALS_FILE="$work/ci" "$SHOAL" login --status
refused 1 "needs admin access" "credentials from a variable" env SHOAL_CREDENTIALS="$(cat "$work/ci")" "$SHOAL" client ls
refused 1 "a gateway needs admin access" "an S3 gateway without admin access" \
    env SHOAL_CREDENTIALS_FILE="$work/ci" timeout 60 "$SHOAL" s3 --listen 127.0.0.1:0
refused 1 "incomplete or corrupt" "truncated credentials" env SHOAL_CREDENTIALS="$(cut -c 1-120 "$work/ci")" "$SHOAL" client ls
[ "$(shoal 1 client show --json ci | jq -r .created_by)" = "client boss" ] || fail "the record lacks its creator"

# --- rights -----------------------------------------------------------------------------------------------------------

as_app() { # COMMAND [ARGUMENT...]
    SHOAL_SWARM=app "$SHOAL" "$@"
}

mkdir "$work/tree"
random_file "$work/tree/large" 3000000
for name in logs/app-1 logs/db-1 secret/file; do
    put 1 "$work/tree/large" "$name" >/dev/null || fail "the owner cannot put $name"
done
expect 0 "the client's bucket without a slash, while it is empty" as_app ls app
expect 0 "a tree within the prefixes" as_app put -r "$work/tree" app/tree/
! grep -q '; 0 B sent$' "$work/stdout" || fail "the client learns that another has stored this content"
expect 0 "a second copy of it" as_app put -r "$work/tree" app/tree/again/
grep -q '; 0 B sent$' "$work/stdout" || fail "the client's own content was sent again: $(cat "$work/stdout")"
expect 0 "the same tree back" as_app get -r app/tree/ "$work/back"
cmp -s "$work/tree/large" "$work/back/large" || fail "the remote client got other bytes"
[ "$(as_app ls logs/)" = logs/app-1 ] || fail "ls does not show exactly the client's part of a bucket"
[ "$(as_app ls app)" = app/tree/ ] || fail "ls does not find the client's bucket without a slash"
refused 1 "outside this client's prefixes" "a benchmark outside the prefixes" as_app bench read
refused 2 "exclude each other" "a benchmark of a login and a local node" "$SHOAL" bench -s app --node "$work/1" read
refused 2 "runs on a node's machine" "vouch through a login" "$SHOAL" vouch -s default
expect 0 "the top level" as_app ls
! grep -q secret "$work/stdout" || fail "ls shows another client's bucket"
refused 1 "secret/file" "a copy of another client's file" as_app cp secret/file app/stolen
refused 1 "limited to prefixes" "the status of the whole swarm" as_app status

shoal 1 kv put secret/config password hunter2 >/dev/null || fail "the owner cannot put a key"
expect 0 "a key within the prefixes" as_app kv put app/config mode fast
expect 0 "a lock within the prefixes" as_app lock app/deploy -- true
expect 0 "a service within the prefixes, in the background" as_app service register --ttl 6s app/web 127.0.0.1:80
[ "$(as_app service resolve app/web)" = 127.0.0.1:80 ] || fail "the registered instance is not resolved"
expect 0 "its deregistration" as_app service deregister app/web 127.0.0.1:80
expect 0 "a counter within the prefixes" as_app counter add app/builds 1
refused 1 "outside this client's prefixes" "another client's key" as_app kv get secret/config password
refused 77 "outside this client's prefixes" "another client's lock" as_app lock deploy -- true
echo '{"space": "app/config", "then": [{"add": "runs", "by": 1}, {"file": "app/report", "text": "done"}]}' >"$work/txn"
for attempt in first repeated; do
    expect 0 "a transaction with an id, $attempt" as_app txn --id once "$work/txn"
done
[ "$(as_app kv get app/config runs)" = 1 ] || fail "the transaction was not applied exactly once"
sed -i 's|app/report|secret/report|' "$work/txn"
refused 1 "secret/report" "a transaction with another client's file" as_app txn "$work/txn"
expect 0 "the list of spaces" as_app space ls
grep -q app/config "$work/stdout" || fail "the list of spaces lacks the client's own"
! grep -q secret/ "$work/stdout" || fail "the list of spaces shows another client's"
expect 0 "a reader gets a key" env SHOAL_CREDENTIALS_FILE="$work/ci" "$SHOAL" kv get secret/config password
refused 1 "needs write access" "a reader puts a key" env SHOAL_CREDENTIALS_FILE="$work/ci" "$SHOAL" kv put app/config a b

# --- pools and jobs ---------------------------------------------------------------------------------------------------

export SHOAL_JOB_KEY="$work/job.key"
"$SHOAL" job key >/dev/null 2>&1 || fail "there is no job key"
submit() { # LOGIN [OPTION...]
    local login=$1
    shift
    "$SHOAL" run -s "$login" --detach "$@" -- true </dev/null
}
log_in dev --prefix jobs/default --prefix app/
log_in both --prefix jobs/default --prefix jobs/default-prod
for pool in default default-prod default2; do
    echo log | shoal 1 put - "jobs/$pool/log" >/dev/null || fail "cannot store a file of $pool"
done
expect 0 "a job in the client's pool" submit dev --out app/out --grant app/part/
refused 1 "jobs/default-prod" "a job in a pool with a longer name" submit dev --pool default-prod
refused 1 "outside this client's prefixes" "a file of that pool" "$SHOAL" cat -s dev jobs/default-prod/log
[ "$("$SHOAL" ls -s dev -r jobs/)" = jobs/default/log ] || fail "the listing shows another pool"
[ "$("$SHOAL" ls -s dev -r jobs/default)" = jobs/default/log ] || fail "the listing of the prefix shows another pool"
for pool in default default-prod; do
    expect 0 "a client of two pools submits to $pool" submit both --pool "$pool"
done
[ "$("$SHOAL" ls -s both jobs/ | xargs)" = "jobs/default-prod/ jobs/default/" ] || fail "it does not list just those"
refused 1 "secret/file" "an output outside the prefixes" submit dev --out secret/file
refused 1 "secret/file" "an input outside the prefixes" submit dev --in secret/file
refused 1 "secret/" "a grant outside the prefixes" submit dev --grant s3://secret
echo tree/large >"$work/list"
expect 0 "a list within the prefixes" submit dev --each "$work/list" --in 'app/{}' --out 'app/{}.gz'
refused 1 "can leave this client" "a list that could leave them" submit dev --each "$work/list" --out 'jobs/default{}'
refused 1 "can leave this client" "a template that could leave them" submit dev --each "$work/list" --template --out 'jobs/default{.}'
refused 1 "service/web" "a service outside the prefixes" "$SHOAL" job -s dev add web --port http -- true

# --- write prefixes, and changes of rights ----------------------------------------------------------------------------

refused 2 "extend read access" "write prefixes for a writer" shoal 1 invite --client --allow write --write-prefix app/
log_in scanner --name scanner --prefix secret/ --write-prefix inbox/
[ "$(shoal 1 client show --json scanner | jq -c '[.access, .prefixes, .write_prefixes]')" = \
    '["read",["inbox/","secret/"],["inbox/"]]' ] || fail "the write prefixes are not shown"
expect 0 "a copy from a prefix that it only reads" "$SHOAL" cp -s scanner secret/file inbox/copy
expect 0 "a lock under a write prefix" "$SHOAL" lock -s scanner inbox/lock -- true
refused 1 "write prefixes" "a move from there" "$SHOAL" mv -s scanner secret/file inbox/moved
refused 1 "write prefixes" "a key there" "$SHOAL" kv -s scanner put secret/space key value
was_connected() { shoal 1 client show --json scanner | jq -e .last_connected >/dev/null; }
wait_for 30 "the connection is recorded" was_connected
expect 0 "a key under a write prefix" "$SHOAL" kv -s scanner put inbox/space key before
"$SHOAL" kv -s scanner watch inbox/space >"$work/watch" 2>&1 &
watcher=$!
pids="$pids $watcher"
wait_for 30 "the watch begins" grep -q before "$work/watch"
refused 2 "with --allow" "a change without a class" shoal 1 client set scanner --prefix inbox/
refused 3 "no such client" "a change of nobody" shoal 1 client set nobody --allow read
refused 1 "needs admin access" "a client changes itself" "$SHOAL" client -s scanner set scanner --allow admin
expect 0 "a change of rights" shoal 1 client set scanner --allow read --write-prefix secret/
refused 1 "write prefixes" "a right that it has lost" "$SHOAL" rm -s scanner inbox/copy
expect 0 "a right that it has gained" "$SHOAL" kv -s scanner put secret/space key value
expect 0 "a key that it now only reads" shoal 1 kv put inbox/space key after
wait_for 30 "its watch continues" grep -q after "$work/watch"
kill "$watcher"
audited "local uid $(id -u): give client scanner read access to all names write:secret/$"

# --- monitors ---------------------------------------------------------------------------------------------------------

refused 2 "takes no prefixes" "a monitor with a prefix" shoal 1 invite --client --allow monitor --prefix app/
log_in watcher --allow monitor
log_in former --allow monitor
[ "$(shoal 1 client show --json watcher | jq -c '[.access, .prefixes]')" = '["monitor",[]]' ] || fail "it is no monitor"
refused 1 "has monitor access" "a monitor reads a file" "$SHOAL" cat -s watcher secret/file
refused 1 "has monitor access" "a monitor lists the buckets" "$SHOAL" ls -s watcher
expect 0 "a monitor is revoked" shoal 1 client revoke former

# --- the list of nodes ------------------------------------------------------------------------------------------------

join 2 1
join 3 1
await_healthy 1 3
for login in default app; do
    expect 0 "$login connects after the swarm has grown" "$SHOAL" login --status -s "$login"
done
[ "$(grep -c '^node=' "$logins/default.credentials")" -eq 3 ] || fail "the login has not learned the new nodes"
log_in brief --valid-for 1s
log_in leaving
kill_nodes 1
expect 0 "a login outlives the node that invited it" "$SHOAL" client ls -s default

# --- revocation -------------------------------------------------------------------------------------------------------

expect 0 "logout" "$SHOAL" logout leaving
[ ! -e "$logins/leaving.credentials" ] || fail "logout has left the login"
refused 3 "no client named leaving" "logout revokes the key" shoal 2 client show leaving
wait_for 20 "a client with --valid-for expires" is_cut_off brief
expect 0 "logout of an expired client" "$SHOAL" logout -s brief
"$SHOAL" kv -s app watch app/config >"$work/watch" 2>&1 &
watcher=$!
pids="$pids $watcher"
wait_for 30 "the watch begins" grep -q mode "$work/watch"
expect 0 "a remote admin revokes" "$SHOAL" client revoke -s default app
wait_for 20 "the revoked client's watch ends" gone "$watcher"
! wait "$watcher" || fail "the revoked client's watch exits with 0"
said_once "was revoked" "the revoked client's watch" "$work/watch"
is_cut_off app || fail "a revoked client connects"
refused 3 "no such client" "a second revocation" shoal 2 client revoke app
kill_nodes 2 3
refused 5 "no node of the swarm is reachable" "all nodes are down" "$SHOAL" ls -s default
launch 1
wait_for 60 "a monitor connects to a node that has started without a quorum" "$SHOAL" metrics -s watcher >/dev/null
run "$SHOAL" status -s watcher --json
[ "$(jq -r .verdict.state "$work/stdout")" = unavailable ] || fail "the monitor does not see the outage"
launch 2
launch 3
await 1 2 3
is_cut_off former || fail "a revoked monitor connects"
is_cut_off app || fail "a revoked client connects after a restart"
expect 0 "other clients remain after a restart" "$SHOAL" login --status -s default

audited "local uid $(id -u): create a client ticket for boss with admin access to all names"
audited "client boss: log in with ticket"
audited "client boss: revoke client app$"
audited "local uid $(id -u): revoke client app: failed"
audited "client leaving: logout"
ok "administrative changes leave audit events"

"$SHOAL" kv -s default watch app/config >"$work/watch" 2>&1 &
pids="$pids $!"
wait_for 30 "the watch begins" grep -q mode "$work/watch"
for node in 1 2 3; do
    stop_node "$node"
    [ "$status" -eq 0 ] || fail "node $node ended with status $status"
done
ok "a node stops cleanly while a remote client is connected"
