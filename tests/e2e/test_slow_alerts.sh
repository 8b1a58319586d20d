#!/bin/sh
# A degraded swarm shows in the metrics, in systemd's status line, in the manual's lines for cron, and in backup and sync.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/alerts_lib.sh"

mkdir "$work/bin"
ln -s "$real" "$work/bin/shoal"
cron_mails() { # PATTERN
    env -i HOME="$work" PATH="$work/bin:/usr/bin:/bin" SHOAL_DATA="$work/1" \
        sh -c "$(sed -n 's/^@daily //p' "$e2e/../../cli/manual/operations.md")" >"$work/mail" 2>&1
    grep -q "$1" "$work/mail"
}
cron_is_silent() {
    ! cron_mails ''
}

found 1 --arcs 4 --replicas 3
await_verdict 1 0 'ok$'
wait_for 60 "cron is silent about a single node" cron_is_silent
join 2 1
await_verdict 1 1 'degraded: the swarm has only 2 nodes'
wait_for 20 "arcs with two copies of three are under-replicated" eval '! gauge_is 1 arcs_under_replicated 0'
cron_mails '^degraded' || fail "cron does not report a degraded swarm"
warns 0 '' shoal 1 sync "$work/tree" docs/a/
warns 0 '' shoal 1 backup "$work/backup"
ok "a new problem raises the alerts, and no warning"

pass_minutes 16
warns 1 'degraded: the swarm has only 2 nodes' shoal 1 backup "$work/backup"
warns 1 degraded shoal 1 sync "$work/tree" docs/a/
warns 1 degraded shoal 1 sync --back "$work/restored" docs/a/
warns 1 degraded shoal 1 sync --folders docs/a/ docs/b/
shoal 1 invite --client --name laptop --prefix docs/ | "$SHOAL" login --as home >/dev/null || fail "no login"
warns 1 'degraded; its operator' "$SHOAL" sync -s home "$work/tree" docs/a/
"$SHOAL" sync -d "$work/1" --watch "$work/tree" docs/c/ >"$work/mirror.log" 2>&1 &
mirror=$!
pids="$pids $mirror"
for name in first second third; do
    echo "$name" >"$work/tree/$name"
    wait_for 60 "the mirror stores a file" same 1 "docs/c/$name" "$work/tree/$name"
done
signal TERM "$mirror"
wait "$mirror"
[ "$(grep -c 'the swarm is degraded' "$work/mirror.log")" -eq 1 ] || fail "a mirror does not warn exactly once"
ok "after a lasting problem, backup and sync warn once"

# One of four nodes is outside the root group, and adopts the verdict of another.
for node in 3 4; do
    join $node 1
done
await_healthy 1 4
wait_for 60 "the arcs have moved" says 1 0 .
for node in 1 2 3 4 1 2 3 4; do # The adopted verdict is final only when the others have theirs.
    await_verdict $node 0 'ok$'
    wait_for 60 "no arc is under-replicated" gauge_is $node arcs_under_replicated 0
done
wait_for 60 "cron is silent" cron_is_silent
warns 0 '' shoal 1 sync "$work/tree" docs/a/
ok "the remedy ends all alerts"

shoal 1 kv put s3-system/config review/lost '' >/dev/null || fail "the S3 rules are not marked as lost"
wait_for 60 "the status reports lost rules" says 1 7 'S3 keys'
for node in 1 2 3 4; do
    await_verdict $node 1 'degraded: some S3 keys'
done
ok "a problem that only one node can find raises the alert on all"

expect 0 "a node leaves" shoal 1 drain 4
await_healthy 1 3
kill_nodes 2 3
await_verdict 1 2 unavailable
wait_for 60 "the survivor leads nothing" eval 'shoal 1 ls docs/ >/dev/null 2>&1; gauge_is 1 arcs_led 0'
gauge_is 1 arcs_under_replicated 4 || fail "arcs without a leader do not count as under-replicated"
stop_node 1
cron_mails '^shoal: ' || fail "cron does not report a stopped node"
ok "a lost quorum and a stopped node are reported"

rm -r "${work:?}"/[1234] "$work"/[1234].port
swarm 4 --arcs 4 --out-after 5s --capacity 64MiB
wait_for 60 "cron is silent" cron_is_silent
kill_nodes 4
wait_for 60 "the node is out, and replaced" eval 'cron_mails "^ok: node 4 is out" && says 1 0 ^ok'
expect 0 "cron reports a node that is out, although the verdict is ok" shoal 1 remove 4
wait_for 60 "cron is silent" cron_is_silent
random_file "$work/large" 80000000
run put 1 "$work/large" large
grep -q 'disk full' "$work/stderr" || fail "the put is not refused for space"
cron_mails 'result="no_space"} 1' || fail "cron does not report a refused put"
! cron_mails no_space || fail "cron reports the same refusal twice"
ok "cron reports a refused put once"
kill_nodes 1 2 3

old_lines=$(wc -l <"$work/systemd.log")
has_new_verdict() {
    tail -n "+$((old_lines + 1))" "$work/systemd.log" | grep -qE '^STATUS=node 1 .*: (ok|degraded)'
}
SHOAL_DATA=$work/served SHOAL_ARCS=4 SHOAL_LISTEN=127.0.0.1:0 SHOAL_S3_LISTEN=127.0.0.1:0 SHOAL_WEB_LISTEN=127.0.0.1:0 \
    SHOAL_PROBE_LISTEN=127.0.0.1:0 NOTIFY_SOCKET=$work/systemd "$real" serve >"$work/served.log" 2>&1 &
echo $! >"$work/served.pid"
pids="$pids $!"
wait_for 60 "the status line of shoal serve" has_new_verdict
ok "shoal serve passes on the verdict of its node"
