#!/bin/sh
# promtool accepts the dashboard's metrics and the example alert rules, and the rules use only metrics that exist.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
rules=$e2e/../../cli/gateways/web/alerts.yml

# Installing Debian's package would start a Prometheus server, so only promtool is unpacked from it.
unpack_promtool() (
    cd "$work" && apt-get download -q prometheus && mkdir -p "$TOOLS/promtool" &&
        dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x -C "$TOOLS/promtool" --strip-components=3 ./usr/bin/promtool
)
PATH=$PATH:$TOOLS/promtool
command -v promtool >/dev/null 2>&1 || unpack_promtool >"$work/install" 2>&1 ||
    skip "promtool is not installed, and apt cannot download it: $(tail -n 1 "$work/install")"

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

kill_nodes 3
wait_for 60 "the metrics report node 3 as down" scrape_shows '^shoal_node_up{node="3"} 0'
promtool check metrics <"$work/metrics" || fail "promtool accepts the metrics of a degraded swarm"
ok "promtool accepts the metrics of a degraded swarm"

grep -o 'shoal_[a-z_]*' "$rules" | sort -u >"$work/used"
sed -n 's/^# TYPE \([a-z_]*\) .*/\1/p' "$work/metrics" | sort -u >"$work/exported"
missing=$(comm -23 "$work/used" "$work/exported")
[ -z "$missing" ] || fail "the rules use metrics that do not exist: $missing"
ok "the rules use only metrics that exist"
