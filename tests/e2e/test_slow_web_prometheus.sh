#!/bin/sh
# promtool accepts the dashboard's metrics and the example alert rules, and the rules use only metrics that exist.
# Prometheus scrapes the dashboard with the manual's configuration.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
rules=$e2e/../../cli/gateways/web/alerts.yml

for program in promtool prometheus; do
    unpack_program prometheus /usr/bin/$program ||
        skip "$program is not installed, and apt cannot download it: $(tail -n 1 "$work/install")"
done

expect 0 "promtool accepts the rules" promtool check rules "$rules"
promtool test rules "$e2e/../web/test_alerts.yml" || fail "the alerts fire when they should"
ok "the alerts fire when they should"

swarm 3 --arcs 8
"$SHOAL" set -d "$work/1" 2 'name=a"b\c' >/dev/null || fail "node 2 is not renamed"
echo text | shoal 1 put - docs/a || fail "no file is stored"
"$SHOAL" web -d "$work/1" --listen 127.0.0.1:0 --open-metrics >"$work/web.out" 2>"$work/web.log" &
pids="$pids $!"
wait_for 60 "the dashboard is ready" grep -q '^ready:' "$work/web.out"
url=$(grep -o 'http://[0-9.:]*' "$work/web.out" | head -n 1)

scrape_shows() { # PATTERN
    python3 -c 'import http.client, sys
connection = http.client.HTTPConnection(sys.argv[1])
connection.request("GET", "/metrics")
sys.stdout.buffer.write(connection.getresponse().read())' "${url#http://}" >"$work/metrics" && grep -q "$1" "$work/metrics"
}

wait_for 60 "the metrics of node 3" scrape_shows '^shoal_disk_used_bytes{node="3"}'
promtool check metrics <"$work/metrics" || fail "promtool accepts the metrics of a healthy swarm"
ok "promtool accepts the metrics of a healthy swarm"

"$SHOAL" web -d "$work/1" --listen 127.0.0.1:0 >"$work/closed.out" 2>"$work/closed.log" &
pids="$pids $!"
wait_for 60 "a dashboard that needs a token is ready" grep -q '^ready:' "$work/closed.out"
shoal 1 web token >"$work/shoal.token" || fail "no token"
curl -sf --noproxy '*' -H "Authorization: Bearer $(cat "$work/shoal.token")" -o "$work/buckets" \
    "$(sed -n 's|^ready: ||p' "$work/closed.out")/metrics/buckets" || fail "no metrics of buckets"
promtool check metrics <"$work/buckets" || fail "promtool accepts the metrics of buckets"
ok "promtool accepts the metrics of buckets"
{
    echo 'global: {scrape_interval: 5s}'
    sed -n '/^scrape_configs:/,/alerts.yml/p' "$e2e/../../cli/manual/web.md" |
        sed "s|/etc/prometheus|$work|; s|/usr/share/.*|$rules|; s|127.0.0.1:3901|$(sed -n 's|^ready: http://||p' "$work/closed.out")|"
} >"$work/prometheus.yml"
prometheus --config.file "$work/prometheus.yml" --storage.tsdb.path "$work/tsdb" --web.listen-address 127.0.0.1:0 \
    2>"$work/prometheus.log" &
pids="$pids $!"
has_scraped() {
    server=$(sed -n 's/.*msg="Listening on".* address=\([0-9.:]*\).*/\1/p' "$work/prometheus.log")
    [ -n "$server" ] && curl -s --noproxy '*' "http://$server/api/v1/query?query=shoal_swarm_health" | grep -q '"job":"shoal"'
}
wait_for 180 "Prometheus scrapes the dashboard" has_scraped
ok "Prometheus scrapes the dashboard"

kill_nodes 3
wait_for 60 "the metrics report node 3 as down" scrape_shows '^shoal_node_up{node="3"} 0'
promtool check metrics <"$work/metrics" || fail "promtool accepts the metrics of a degraded swarm"
ok "promtool accepts the metrics of a degraded swarm"

grep -o 'shoal_[a-z_]*' "$rules" | sort -u >"$work/used"
sed -n 's/^# TYPE \([a-z_]*\) .*/\1/p' "$work/metrics" | sort -u >"$work/exported"
missing=$(comm -23 "$work/used" "$work/exported")
[ -z "$missing" ] || fail "the rules use metrics that do not exist: $missing"
ok "the rules use only metrics that exist"
