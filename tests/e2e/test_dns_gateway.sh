#!/bin/sh
# 'shoal dns' follows the registry, over UDP and TCP, and outlasts a restart of its node.
# shellcheck shell=dash
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/dns_lib.sh"

refused 2 'domain needs a name' "a malformed domain" shoal 1 dns --domain 'a..b'
refused 2 'whole seconds' "a TTL with a fraction" shoal 1 dns --ttl 1500ms
run timeout 20 "$SHOAL" dns -d "$work/missing" --listen 127.0.0.1:0
case $status in 0 | 124) fail "a missing data directory gives the status $status" ;; esac

found 1 --arcs 4
: >"$work/healthy"
register 1 web 10.0.0.1:80 --tag blue --weight 5
register 1 web 10.0.0.2:81 --check "test -e $work/healthy" --every 100ms
start_dns dns -d "$work/1"
refused 1 'cannot listen' "a port in use" shoal 1 dns --listen "127.0.0.1:$port"

wait_for 60 "both instances" answers 10.0.0.1,10.0.0.2 web.service.shoal A
answers '1 1 81 0a000002.addr.shoal.,1 5 80 0a000001.addr.shoal.' WEB.Service.shoal SRV +tcp || fail "SRV over TCP"
answers 10.0.0.1 blue.web.service.shoal A +noedns || fail "a tag"
answers 10.0.0.2 0a000002.addr.shoal A || fail "the target of an SRV record"
wait_for 60 "an unknown service" shows 'status: NXDOMAIN' db.service.shoal A
shows 'status: REFUSED' example.com A || fail "another domain"
ok "dig gets the records"

rm "$work/healthy"
wait_for 60 "the failed instance is gone" answers 10.0.0.1 web.service.shoal A
: >"$work/healthy"
wait_for 60 "the instance is back" answers 10.0.0.1,10.0.0.2 web.service.shoal A
ok "dig follows an instance that fails and returns"

shoal 1 kv put service/db '[fd00::1]:5432' '{"state":"passing"}' >/dev/null
shoal 1 kv put service/a..b 10.0.0.9:80 '{"state":"passing"}' >/dev/null
wait_for 60 "a new service" answers fd00::1 db.service.shoal AAAA
wait_for 60 "the log names a service without a domain name" grep -q 'service a..b is not served' "$work/dns.log"
wait_for 60 "the metrics" has_metric 'shoal_dns_healthy 1'
has_metric 'shoal_dns_responses_total{code="REFUSED"} 1' || fail "the responses are not counted"
ok "new services are found"

python3 "$e2e/dns_connections.py" "$port" pipeline || fail "pipelined queries"
ok "pipelined queries get their responses"

kill_nodes 1
wait_for 60 "the gateway reports stale lists" shows 'Stale Answer' db.service.shoal AAAA
answers fd00::1 db.service.shoal AAAA || fail "the last list is not served without a node"
wait_for 60 "the metrics show the outage" has_metric 'shoal_dns_healthy 0'
first_port=$port
start_dns late -d "$work/1" --domain .Corp.example. --ttl 30
shows 'status: SERVFAIL' db.service.corp.example AAAA || fail "a gateway without a list does not fail"

start 1
shoal 1 kv put service/db '[fd00::2]:5432' '{"state":"passing"}' >/dev/null
shoal 1 kv rm service/db '[fd00::1]:5432' >/dev/null
wait_for 60 "the late gateway has a list" shows '30[[:space:]]IN[[:space:]]AAAA[[:space:]]fd00::2' db.service.corp.example AAAA
port=$first_port
wait_for 60 "the first gateway follows again" answers fd00::2 db.service.shoal AAAA
ok "a restart of the node"
