#!/bin/sh
# The rate of small S3 gets with an access log, and the gateway's CPU time for each, for two programs in turns.
# It fails if a log lacks a line. SHOAL runs the node, and bench_s3 must be built.
#
#   SHOAL=build/release/shoal sh tests/bench/access_log.sh OTHER_PROGRAM [ROUNDS [SECONDS]]
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/../e2e/lib.sh"

other=$1 rounds=${2:-7} seconds=${3:-3}
bench=$(dirname "$SHOAL")/bench_s3

start_gateway() { # PROGRAM
    rm -f "$work/s3.out" "$work/access"
    "$1" s3 -d "$work/1" --listen 127.0.0.1:0 --access-log "$work/access" >"$work/s3.out" 2>>"$work/s3.log" &
    gateway=$!
    pids="$pids $gateway"
    wait_for 30 "the gateway" grep -qs '^ready:' "$work/s3.out"
    port=$(sed 's/.*://' "$work/s3.out")
}

stop_gateway() {
    kill "$gateway"
    wait "$gateway" || fail "the gateway has failed"
}

measure() { # LABEL PROGRAM
    start_gateway "$2"
    "$bench" "$port" get bench 16 "$seconds" 1000 1024 >"$work/result" || fail "the gets"
    ticks=$(awk '{ print $14 + $15 }' "/proc/$gateway/stat")
    stop_gateway
    requests=$(jq .requests "$work/result")
    [ "$(wc -l <"$work/access")" -ge "$requests" ] || fail "the log of $1 lacks lines"
    echo "$(jq '.per_second | floor' "$work/result") $((ticks * 1000000000 / $(getconf CLK_TCK) / requests))" >>"$work/$1.rows"
}

median() { # LABEL COLUMN
    cut -d ' ' -f "$2" "$work/$1.rows" | sort -n | sed -n "$((rounds / 2 + 1))p"
}

found 1 --replicas 1
shoal 1 key new bench --create-buckets --json >"$work/key" || fail "no key"
AWS_ACCESS_KEY_ID=$(jq -r .access_key "$work/key")
AWS_SECRET_ACCESS_KEY=$(jq -r .secret_key "$work/key")
export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
start_gateway "$SHOAL"
"$bench" "$port" create bench >/dev/null || fail "no bucket"
"$bench" "$port" put bench 16 60 1000 1024 >/dev/null || fail "the puts"
stop_gateway

for _ in $(seq "$rounds"); do
    measure other "$other"
    measure this "$SHOAL"
done
for label in other this; do
    echo "$label: $(median "$label" 1) gets/s, $(median "$label" 2) ns of the gateway's CPU time for each (medians)"
done
