#!/bin/sh
# fairness.sh [DIR]: how downloads share an S3 gateway on three nodes, whose data is under DIR. Prints the smallest and
# the largest share of parallel downloads, and the time of a small read beside downloads whose clients do not read.
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
scratch "${1:-}"
swarm 3
await_leaders
"$shoal" key new bench -d "$dir/1" --json >"$dir/key"
"$shoal" key allow bench bench --read -d "$dir/1" >/dev/null
head -c 256M /dev/urandom | "$shoal" put -d "$dir/1" - bench/large
head -c 1M /dev/urandom | "$shoal" put -d "$dir/1" - bench/small
background gateway "$shoal" s3 -d "$dir/1" --listen 127.0.0.1:0
retry grep -q '^ready:' "$dir/gateway.log"
port=$(sed -n 's/^ready:.*://p' "$dir/gateway.log")
# shellcheck disable=SC2086 # a list
PYTHONPATH=tests/s3 python3 -B tests/bench/fairness.py "$port" "$dir/key" $pids
