#!/bin/sh
# Health checks report what a server does, and registrations return with their node.
# shellcheck disable=SC2016 # jq expands these
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

swarm 3 --arcs 16
cd "$work" || exit 1
export SHOAL_DATA="$work/1"

cat >server.py <<'EOF'
import http.server, socket, ssl, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(200 if self.path == "/h?a=1&b=2" else 503)
class Server(http.server.HTTPServer):
    address_family = socket.AF_INET6 if ":" in sys.argv[1] else socket.AF_INET
server = Server((sys.argv[1], 0), Handler)
if len(sys.argv) > 2:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[2])
    server.socket = context.wrap_socket(server.socket, server_side=True)
print(server.server_port)
server.serve_forever()
EOF

serve() { # HOST [CERTIFICATE]: writes the port to the file "port"
    : >port
    python3 -u server.py "$@" >port 2>/dev/null &
    pids="$pids $!"
    wait_for 30 "the HTTP server starts" test -s port
}

serve 127.0.0.1
server=127.0.0.1:$(cat port)

listed() { # NAME PATTERN: of the state and the reason
    "$SHOAL" service ls "$1" --json 2>/dev/null | jq -r '.[] | "\(.state) \(.reason)"' | grep -q "$2"
}

checks() { # PATTERN CHECK [OPTION...]
    local pattern="$1" check="$2"
    shift 2
    http_proxy=http://127.0.0.1:1 "$SHOAL" service register web "$server" --ttl 3s --check-timeout 20s --check "$check" "$@" >/dev/null
    listed web "$pattern" || fail "$check: $("$SHOAL" service ls web)"
    "$SHOAL" service deregister web "$server"
    ok "$check: $pattern"
}

checks "passing HTTP status 200" "http://$server/h?a=1&b=2"
checks "critical HTTP status 503" "HTTP://$server/other"
checks "critical .*connect" "https://127.0.0.1:1/h?a=1&b=2"
checks "critical .*connect" "http://[::1]:1/h"
if grep -qs '^0\{31\}1 ' /proc/net/if_inet6; then
    serve ::1
    checks "passing" "http://[::1]:$(cat port)/h?a=1&b=2"
fi
openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1 -keyout tls.pem -out tls.pem 2>/dev/null
serve 127.0.0.1 tls.pem
checks "critical .*certificate" "https://127.0.0.1:$(cat port)/h?a=1&b=2"
checks "passing" "https://127.0.0.1:$(cat port)/h?a=1&b=2" --check-insecure
SSL_CERT_FILE=tls.pem "$SHOAL" service register private "$server" --ttl 2s --check-timeout 20s \
    --check "https://127.0.0.1:$(cat port)/h?a=1&b=2" >/dev/null
listed private passing || fail "SSL_CERT_FILE: $("$SHOAL" service ls private)"
grep -q tls.pem 1/checks/* || fail "SSL_CERT_FILE is not saved for a restart"
"$SHOAL" service deregister private "$server"
checks "critical Connection refused" tcp://127.0.0.1:1
checks "critical exit status 3: no disk" "printf 'no\ndisk\n'; exit 3"
checks "critical timeout" "sleep 300" --check-timeout 200ms
for check in "" "$server/h?a=1&b=2" "grpc://$server" "http://a b"; do
    refused 2 "expected" "the check '$check'" "$SHOAL" service register web "$server" --check "$check"
done

"$SHOAL" service register mixed 127.0.0.1:1 --ttl 3s >/dev/null
for port in 2 3; do "$SHOAL" kv put known-service/mixed 127.0.0.1:$port '{"state": "passing", "weight": 1000}'; done
[ "$("$SHOAL" service resolve mixed)" = 127.0.0.1:1 ] || fail "a lost instance is preferred to a passing one"

# The check notes the process that keeps the registration: the parent of its two monitors.
cat >check <<'EOF'
pid=$1
for _ in 1 2; do read -r _ _ _ pid _ <"/proc/$pid/stat"; done
echo "$pid" >keeper.new && mv keeper.new keeper
EOF
has_keeper() {
    [ "$(cat keeper)" != "$1" ] && kill -0 "$(cat keeper)" 2>/dev/null
}
"$SHOAL" service register kept "$server" --ttl 2s --every 100ms --check 'sh check $PPID' >/dev/null &
first=$!
wait $first
wait_for 20 "the keeper runs a check" has_keeper $first
keeper=$(cat keeper)
kill_nodes 1
sleep 3 # longer than the lease
start 1
kill -0 "$keeper" || fail "the keeper gives up on its node"
wait_for 30 "the instance is listed" listed kept passing

# The restarted node replaces a dead keeper if it restores its registrations only after this kill.
lost_without_keeper() {
    if has_keeper "$keeper"; then
        keeper=$(cat keeper)
        kill -KILL "$keeper"
    fi
    listed kept lost
}
kill -KILL "$keeper" 2>/dev/null
wait_for 30 "the instance is lost" lost_without_keeper
kill_nodes 1 2 3
launch 1 && launch 2 && launch 3
await 1 2 3
wait_for 30 "the instance returns after a reboot" listed kept passing
has_keeper "$keeper" || fail "the restored instance is not checked"
"$SHOAL" service deregister kept "$server"
wait_for 30 "saved checks are removed" sh -c '[ -z "$(ls 1/checks)" ]'

# A keeper that dies with its machine cannot remove its check, which may hold a password.
"$SHOAL" service register kept "$server" --ttl 2s --every 100ms --check 'sh check $PPID' >/dev/null &
first=$!
wait $first
wait_for 20 "the new keeper runs a check" has_keeper $first
kill -KILL "$(cat keeper)"
"$SHOAL" service deregister kept "$server"
kill_nodes 1
wait_for 30 "deregistering while the node is down" shoal 2 service deregister mixed 127.0.0.1:1
start 1
wait_for 30 "a deregistered instance stays away" sh -c '"$0" kv get service/mixed 127.0.0.1:1; [ $? -eq 3 ]' "$SHOAL" >/dev/null 2>&1
wait_for 30 "the check of a dead keeper is removed" sh -c '[ -z "$(ls 1/checks)" ]'
[ -z "$("$SHOAL" kv ls service-registry)" ] || fail "a record outlives its registration"
ok "registrations return with their node, until they are deregistered"
