#!/bin/sh
# Metrics that exceed one response arrive whole, and the previous release works as the client, the node or the other member.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
need_previous

use() { # N
    for command in status peers scrub bandwidth upgrade lost invite 'invite --list' 'client ls' 'ok-to-stop 1' 'lost --accept'; do
        # shellcheck disable=SC2086 # a command with its arguments
        "$new" $command -d "$work/$1" >/dev/null 2>&1
    done
}
series() {
    sed '/^#/d; s/ [^ ]*$//' | sort
}
is_complete() { # FILE
    [ -z "$(uniq -d "$1")" ] && [ -z "$(comm -23 "$work/first" "$1")" ] && grep -q 'operation="loss_accept",result="io"' "$1"
}
serve_dashboard() { # PROGRAM N
    : >"$work/web.out"
    "$1" web -d "$work/$2" --listen 127.0.0.1:0 --open-metrics >>"$work/web.out" 2>>"$work/web.log" &
    pids="$pids $!"
    wait_for 60 "the dashboard is ready" grep -q '^ready:' "$work/web.out"
    url=$(grep -o 'http://[0-9.:]*' "$work/web.out" | head -n 1)
}
scrapes() { # N
    curl -s --noproxy '*' "$url/metrics" | sed -n "s/{node=\"$1\"}//p; s/{node=\"$1\",/{/p" | series >"$work/scraped"
    grep -q '^shoal_disk_operations_waiting' "$work/scraped"
}
scrapes_all() { # N
    scrapes "$1" && is_complete "$work/scraped"
}

SHOAL=$old
found 1 --arcs 4 --replicas 2
await_healthy 1 1 # The first status request adds series, and a starting node sends one itself.
"$old" metrics -d "$work/1" | series >"$work/first"
"$new" metrics -d "$work/1" | series | cmp -s - "$work/first" || fail "a new client lacks metrics of an old node"

SHOAL=$new
join 2 1
await_healthy 2 2
use 2
shoal 2 metrics | series >"$work/paged"
is_complete "$work/paged" || fail "series vanish or repeat after ordinary commands"
[ "$(wc -c <"$work/paged")" -gt 262144 ] || fail "the metrics fit one response"
"$old" metrics -d "$work/2" | series >"$work/paged"
is_complete "$work/paged" || fail "an old client lacks metrics of a new node"
ok "no series vanishes after ordinary commands"

for program in "$old" "$new"; do
    for via in 1 2; do
        serve_dashboard "$program" $via
        wait_for 30 "$program scrapes node 1 through node $via" scrapes 1
        wait_for 30 "$program scrapes all of node 2 through node $via" scrapes_all 2
    done
done
ok "dashboards of both releases scrape a mixed swarm"

restart_with "$new" 1
serve_dashboard "$new" 1
wait_for 120 "the dashboard has all series of another node" scrapes_all 2
ok "pages pass between upgraded nodes"
