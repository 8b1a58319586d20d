#!/bin/sh
# s3.sh [DIR]: the S3 gateway beside MinIO, Garage and SeaweedFS. Each runs alone, with three storage processes on the
# loopback address and its data under DIR, and syncs data before it responds. Prints a table in Markdown.
#
#   cmake --build build/release --target shoal bench_s3
#   micromamba create -y -p build/peers -c conda-forge minio-server garage seaweedfs
#   PATH=$PWD/build/peers/bin:$PATH sh tests/bench/s3.sh
#
#   SYSTEMS    default "shoal minio garage seaweedfs"
#   RUNS       how often each system is run, in turn; the table has the medians (default 1)
#   ONLY_SMALL if set, only the small requests are measured
#   DURATION   seconds of each run of small requests (default 10)
#   CLIENTS    of those runs, and streams of the memory test (default 64)
#   LARGE_MIB  size of the multipart upload (default 1024); it has parts of 16 MiB, STREAMS at a time (default 4)
#   KEYS       in the bucket that is listed (default 1000000). Only Shoal is listed: filling the others takes hours.
#
# Shoal, Garage and SeaweedFS keep three copies. MinIO has two data shards and one of parity. The filer of SeaweedFS is
# one process, and does not sync its names. Everything runs in a network namespace of its own, so ports are free and
# no server can reach the internet.
set -eu
# shellcheck source=tests/bench/minio.sh
. "$(dirname "$0")/minio.sh"
isolate "$@"
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
duration=${DURATION:-10}
clients=${CLIENTS:-64}
large_mib=${LARGE_MIB:-1024}
streams=${STREAMS:-4}
keys=${KEYS:-1000000}
systems=${SYSTEMS:-shoal minio garage seaweedfs}
scratch "${1:-}"
top=$dir
trap 'dir=$top; cleanup' EXIT

load() { # MODE BUCKET [ARGUMENT...]
    "$(dirname "$shoal")/bench_s3" "$port" "$@" >"$top/result"
}

result() { # FILTER
    jq -r --argjson mib "$large_mib" "$1" "$top/result"
}

note() { # WHAT VALUE
    echo "$system: $1: $2" >&2
    echo "$1|$system|$2" >>"$top/figures"
}

# ---- the systems; each sets $port and the keys ----

start_shoal() {
    swarm 3
    await_leaders
    start_gateway
    retry load create bench
}

start_minio() {
    minio_start
    port=$MINIO_PORT
    retry load create bench
}

garage_at() { # NODE ARGUMENT...
    config=$dir/$1.toml
    shift
    RUST_LOG=error garage -c "$config" "$@"
}

start_garage() {
    secret=$(random_hex 32)
    for n in 1 2 3; do
        cat >"$dir/$n.toml" <<END
metadata_dir = "$dir/$n/meta"
data_dir = "$dir/$n/data"
db_engine = "lmdb"
replication_factor = 3
metadata_fsync = true
data_fsync = true
compression_level = "none"
rpc_bind_addr = "127.0.0.1:1911$n"
rpc_public_addr = "127.0.0.1:1911$n"
rpc_secret = "$secret"
[s3_api]
s3_region = "us-east-1"
api_bind_addr = "127.0.0.1:1910$n"
END
        background "$n" env RUST_LOG=error garage -c "$dir/$n.toml" server
    done
    for n in 1 2 3; do
        retry garage_at "$n" status
        id=$(garage_at "$n" node id -q)
        [ "$n" -eq 1 ] || retry garage_at 1 node connect "$id"
        retry garage_at 1 layout assign -z "zone$n" -c 100G "${id%@*}"
    done
    garage_at 1 layout apply --version 1
    retry garage_at 1 key import --yes -n bench "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
    retry garage_at 1 key allow --create-bucket bench
    port=19101
    retry load create bench
}

weed_syncs() {
    echo 'fs.configure -locationPrefix=/buckets/ -fsync -apply' | timeout 20 weed shell -master=127.0.0.1:19300 | grep -q '"fsync": *true'
}

start_seaweedfs() {
    mkdir "$dir/master" "$dir/1" "$dir/2" "$dir/3" "$dir/filer"
    jq -n '{identities: [{name: "bench", actions: ["Admin", "Read", "Write", "List"],
        credentials: [{accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY}]}]}' >"$dir/s3.json"
    background master weed master -ip=127.0.0.1 -port=19300 -mdir="$dir/master" -peers=none -defaultReplication=002 \
        -volumeSizeLimitMB=1024 -telemetry=false
    for n in 1 2 3; do
        background "$n" weed volume -ip=127.0.0.1 -port="1931$n" -dir="$dir/$n" -max=100 -master=127.0.0.1:19300 -preStopSeconds=0
    done
    background filer weed filer -ip=127.0.0.1 -port=19320 -master=127.0.0.1:19300 -defaultStoreDir="$dir/filer"
    retry weed_syncs
    background s3 weed s3 -ip.bind=127.0.0.1 -port=19330 -port.iceberg=0 -filer=127.0.0.1:19320 -config="$dir/s3.json"
    port=19330
    retry load create bench
}

# ---- the measurements ----

random_hex() { # BYTES
    od -An -N "$1" -tx1 /dev/urandom | tr -d ' \n'
}

small_objects() {
    retry load put bench 1 1 10 4096 # some systems allocate their space now
    load put bench "$clients" "$duration" 1000000000 4096
    note "4 KiB PUT/s, $clients clients" "$(result .per_second)"
    note "4 KiB PUT, p99 in ms" "$(result .p99_ms)"
    load get bench "$clients" "$duration" "$(result .requests)" 4096
    note "4 KiB GET/s, $clients clients" "$(result .per_second)"
    note "4 KiB GET, p99 in ms" "$(result .p99_ms)"
}

# Each upload gets new content, which no system can deduplicate.
new_file() {
    head -c "${large_mib}M" /dev/urandom >"$top/large"
    sync
}

# shellcheck disable=SC2016 # a variable of jq
large_object() {
    new_file
    load upload bench "$streams" "$top/large"
    note "multipart upload of $large_mib MiB, MiB/s" "$(result '$mib / .seconds | round')"
    load download bench "$streams" "$top/large"
    note "its download, MiB/s" "$(result '$mib / .seconds | round')"
}

shoal_only() {
    new_file
    began=$(now_ms)
    "$shoal" put -d "$dir/1" "$top/large" bench/native 2>/dev/null
    note "the same by 'shoal put', MiB/s" $((large_mib * 1000 / ($(now_ms) - began)))
    began=$(now_ms)
    "$shoal" get -d "$dir/1" bench/native - >/dev/null 2>&1
    note "the same by 'shoal get', MiB/s" $((large_mib * 1000 / ($(now_ms) - began)))

    size=$((large_mib * 1048576 / clients))
    load create streams
    load put streams "$clients" 900 "$clients" "$size"
    load get streams "$clients" "$duration" "$clients" "$size"
    note "gateway's peak memory with $clients streams, MB" "$(awk '/^VmHWM/ {print int($2 * 1.024 / 1000)}' "/proc/$gateway/status")"

    load create many
    load put many 256 900 "$keys" 0
    stored=$(result .requests)
    load list many 'list-type=2' 20
    note "page of 1,000 keys out of $stored, median ms" "$(result .p50_ms)"
    load list many 'delimiter=%2F&list-type=2' 20
    note "page of 1,000 folders, median ms" "$(result .p50_ms)"
}

for system in $(for _ in $(seq "${RUNS:-1}"); do echo "$systems"; done); do
    dir=$top/$system
    mkdir "$dir"
    AWS_ACCESS_KEY_ID=GK$(random_hex 12) # the format that Garage requires
    AWS_SECRET_ACCESS_KEY=$(random_hex 32)
    export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
    "start_$system" >"$dir/setup.log"
    small_objects
    if [ -z "${ONLY_SMALL:-}" ]; then
        large_object
        [ "$system" != shoal ] || shoal_only
    fi
    stop_all
    rm -rf "$dir"
done

awk -F '|' -v systems="$systems" '
    !($1 in seen) {seen[$1]; rows[++count] = $1}
    {
        for (i = ++runs[$1, $2]; i > 1 && sorted[$1, $2, i - 1] > $3 + 0; i--) sorted[$1, $2, i] = sorted[$1, $2, i - 1]
        sorted[$1, $2, i] = $3 + 0
        value[$1, $2] = (sorted[$1, $2, int((runs[$1, $2] + 1) / 2)] + sorted[$1, $2, int(runs[$1, $2] / 2) + 1]) / 2
    }
    END {
        columns = split(systems, name, " ")
        for (c = 1; c <= columns; c++) {
            head = head " " name[c] " |"
            rule = rule "---:|"
        }
        print "| |" head "\n|---|" rule
        for (r = 1; r <= count; r++) {
            line = "| " rows[r] " |"
            for (c = 1; c <= columns; c++) line = line " " value[rows[r], name[c]] " |"
            print line
        }
        for (r = 1; r <= count; r++) {
            best = 0
            for (c = 1; c <= columns; c++) if (name[c] != "shoal" && value[rows[r], name[c]] > best) best = value[rows[r], name[c]]
            if (rows[r] ~ /T\/s/ && best && value[rows[r], "shoal"]) {
                printf "\n%s: Shoal makes %.2f times as many as the best other system.\n", rows[r], value[rows[r], "shoal"] / best
            }
        }
    }' "$top/figures"
