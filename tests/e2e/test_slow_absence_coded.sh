#!/bin/sh
# Files are coded while one of five replicas is out, survive what the status shows, and get its shards when it returns.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/absence_lib.sh"

counts() { # N METRIC VALUE
    shoal "$1" metrics | grep -qx "shoal_$2_total $3"
}

new_swarm 5 one two three four five
go_out 5
store later 4 300000
expect 0 "an old bucket becomes coded" shoal 1 bucket set later class=coded after=0
for n in 1 2 3 4; do
    wait_for 90 "node $n has cut its copies" counts "$n" chunks_swapped 4
done
expect 0 "a coded bucket is created" shoal 1 bucket create written class=coded after=0
store written 4 300000
counts 1 chunks_coded_written 0 && fail "new files are written whole"
await_status 1 "one node is spare" '.tolerance.spare_nodes == 1'
kill_nodes 2
must_have_all 1 later
must_have_all 1 written
ok "coded files survive another failure"

restart 2
restart 5
await_status 1 "two nodes are spare" '.verdict.state == "ok" and .tolerance.spare_nodes == 2'
kill_nodes 1 2
must_have_all 5 later
must_have_all 5 written
ok "the returned node has its shards"
