#!/bin/sh
# versus.sh [BUILD[:PART,...]]...: this build beside older builds and MinIO, each with three nodes on this machine.
# Prints the medians and their ratios as Markdown; cli/manual/performance.md describes the method.
#
#   cmake --build build/release --target shoal bench_s3
#   micromamba create -y -p build/peers -c conda-forge minio-server minio-client
#   PATH=$PWD/build/peers/bin:$PATH sh tests/bench/versus.sh ../old/build/release ../older/build/release:small
#
# BUILD is a build directory. Its column is named after its source tree, and it runs only the listed parts, if any.
# The systems take turns, because the speed of a machine varies. A row that a build does not support stays empty.
#
#   OWN    this build (default build/release)
#   RUNS   the number of turns (default 5)
#   SIZE   the size of the large file in MiB (default 1024); it needs five times as much disk space
#   PARTS  default "plain large coded s3 compress small minio"
#            plain     a synced write of three times SIZE with dd
#            large     put and warm get with three copies
#            coded     the same with erasure coding at write, and a get with one node down
#            s3        multipart put and warm get through the gateway, coded and with three copies, for each of STREAMS
#                      (default "1 4"); with "minio", MinIO gets the same requests
#            compress  the disk use of a tar of TREE (default /usr/include), and the put of random data
#            small     4 KiB writes and reads by 64 clients, for DURATION seconds each (default 3)
#            minio     put and get with MinIO, if minio and mc are in PATH; with "small", also bench_s3's requests
#            cold      a get after the nodes' files were evicted from the page cache
#            micro     bench_raft, bench_session and bench_store
#            start     the start of a node that holds 100,000 names
#   TMPDIR the data directories are created here (default /tmp)
set -eu
export LC_ALL=C
unset SHOAL_DATA NOTIFY_SOCKET
bench=$(dirname "$0")
# shellcheck source=tests/bench/lib.sh
. "$bench/lib.sh"
# shellcheck source=tests/bench/minio.sh
. "$bench/minio.sh"
own=${OWN:-$bench/../../build/release}
runs=${RUNS:-5}
size=${SIZE:-1024}
parts=${PARTS:-plain large coded s3 compress small minio}
duration=${DURATION:-3}
stream_counts=${STREAMS:-1 4}

fail() {
    echo "versus.sh: $1" >&2
    exit 2
}

listed() { # WORD LIST
    case " $2 " in
    *" $1 "*) return 0 ;;
    *) return 1 ;;
    esac
}

calculate() { # EXPRESSION
    awk "BEGIN {print $1}"
}

note() { # ROW VALUE
    echo "run $run: $system: $1: $2" >&2
    echo "$1|$system|$2" >>"$top/figures"
}

# ---- clocks ----

cpu_ms() { # of all servers
    for server in $pids; do
        sed 's/.*) //' "/proc/$server/stat"
    done | awk -v hz="$(getconf CLK_TCK)" '{ticks += $12 + $13} END {printf "%.0f\n", ticks * 1000 / hz}'
}

# Waits for background work, such as the third copy of a put, for at most a minute. Sets $spent_ms.
settle() {
    spent_ms=$(cpu_ms)
    for _ in $(seq 300); do
        sleep 0.2
        before_ms=$spent_ms
        spent_ms=$(cpu_ms)
        [ $((spent_ms - before_ms)) -gt 20 ] || break
    done
    sync -f "$top"
}

timed() { # ROW COMMAND...
    row=$1
    shift
    began_ms=$(now_ms)
    "$@" >/dev/null 2>"$top/errors" || fail "$system: $row: $(tail -n 3 "$top/errors")"
    note "$row, s" "$(calculate "($(now_ms) - $began_ms) / 1000")"
}

disk_kib() {
    du -skc "$dir/1" "$dir/2" "$dir/3" | awk 'END {print $1}'
}

timed_with_cpu() { # ROW COMMAND...
    settle
    began_cpu_ms=$spent_ms
    timed "$@"
    settle
    note "$1, CPU s of the servers" "$(calculate "($spent_ms - $began_cpu_ms) / 1000")"
}

# Also notes the growth of the servers' directories as a multiple of the size of the file.
timed_put() { # ROW FILE COMMAND...
    title=$1
    bytes=$(wc -c <"$2")
    shift 2
    settle
    began_kib=$(disk_kib)
    timed_with_cpu "$title" "$@"
    note "$title, disk use" "$(calculate "($(disk_kib) - $began_kib) * 1024 / $bytes")"
}

# The first get may use other copies than the second, so the servers' files are read into the page cache as well.
timed_gets() { # ROW COMMAND...
    title=$1
    shift
    "$@" >/dev/null 2>"$top/errors" || fail "$system: $title: $(tail -n 3 "$top/errors")"
    find "$dir" -type f -size +1M -exec cat {} + >/dev/null 2>&1 || true # a server may delete a file meanwhile
    timed_with_cpu "$title" "$@"
}

check_copy() {
    cmp "$top/random" "$dir/copy" || fail "$system returned other data than it stored"
    rm "$dir/copy"
}

# ---- the parts; each one starts in an empty $dir ----

three_copies() {
    for copy in 1 2 3; do
        dd if="$top/random" of="$dir/$copy" bs=1M conv=fsync status=none
    done
}

part_plain() {
    sync -f "$top"
    timed "plain synced write of 3 copies" three_copies
}

# Fails if the build does not have these settings.
bucket() { # SETTING...
    "$shoal" bucket create -d "$dir/1" bench "$@" >/dev/null 2>"$top/errors" && return
    echo "run $run: $system: skipped $*: $(head -n 1 "$top/errors")" >&2
    return 1
}

put() { # ROW FILE
    timed_put "$1" "$2" "$shoal" put -d "$dir/1" "$2" bench/file
}

part_large() {
    swarm 3
    put "put" "$top/random"
    timed_gets "get to /dev/null" "$shoal" get -d "$dir/2" bench/file -
    timed "get to a file" "$shoal" get -d "$dir/2" bench/file "$dir/copy"
    check_copy
}

part_cold() {
    swarm 3
    "$shoal" put -d "$dir/1" "$top/random" bench/file 2>/dev/null
    settle
    find "$dir" -type f -size +1M -exec dd if={} iflag=nocache count=0 status=none \;
    timed "cold get to /dev/null" "$shoal" get -d "$dir/2" bench/file -
}

part_coded() {
    swarm 3
    bucket class=coded after=0 || return 0
    put "coded put" "$top/random"
    timed_gets "coded get to /dev/null" "$shoal" get -d "$dir/2" bench/file -
    kill "${pids##* }"
    wait "${pids##* }" || true
    pids=${pids% *}
    timed_gets "coded get with a node down" "$shoal" get -d "$dir/2" bench/file -
    [ "$run" -gt 1 ] || { "$shoal" get -d "$dir/2" bench/file "$dir/copy" 2>/dev/null && check_copy; }
}

s3_transfers() { # TITLE PORT
    timed_put "$1 put, $streams at a time" "$top/random" "$own/bench_s3" "$2" upload bench "$streams" "$top/random"
    timed_gets "$1 get, $streams at a time" "$own/bench_s3" "$2" download bench "$streams" "$top/random"
    [ "$run" -gt 1 ] || "$own/bench_s3" "$2" compare bench "$top/random" >/dev/null
}

through_gateway() { # TITLE SETTING...
    swarm 3
    await_leaders
    title=$1
    shift
    bucket "$@" || return 0
    start_gateway
    s3_transfers "$title" "$port"
}

part_s3_coded() {
    through_gateway "S3 coded" class=coded after=0
}

part_s3_copies() {
    through_gateway "S3 3-copy"
}

# The tar is stored in the first run only, because its disk use does not vary.
part_compress() {
    swarm 3
    bucket compress=zstd || return 0
    put "compressed put of random data" "$top/random"
    [ "$run" -eq 1 ] || return 0
    tar -cf "$top/tar" -C "${TREE:-/usr/include}" .
    clear_part
    swarm 3
    put "put of a tar" "$top/tar"
    clear_part
    swarm 3
    bucket compress=zstd
    put "compressed put of a tar" "$top/tar"
    "$shoal" get -d "$dir/2" bench/file - 2>/dev/null | cmp - "$top/tar"
}

part_small() {
    swarm 3
    await_leaders
    settle
    for workload in write read; do
        "$shoal" bench -d "$dir/1" --node "$dir/2" --node "$dir/3" --size 4KiB --clients 64 --seconds "$duration" --json \
            "$workload" >"$top/result" 2>"$top/errors" || fail "$system: bench $workload: $(tail -n 3 "$top/errors")"
        note "4 KiB ${workload}s/s" "$(jq .ops_per_second "$top/result")"
        note "4 KiB ${workload}s, p99 in ms" "$(jq .latency_ms.p99 "$top/result")"
    done
}

minio_client() {
    MC_HOST_peer=http://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@127.0.0.1:$MINIO_PORT MC_UPDATE=off \
        mc --config-dir "$top/mc" --quiet "$@"
}

start_minio() {
    export AWS_ACCESS_KEY_ID=bench AWS_SECRET_ACCESS_KEY=bench-secret
    minio_start
    retry minio_client mb --ignore-existing peer/bench >/dev/null
    retry minio_healthy
}

part_s3_minio() {
    start_minio
    s3_transfers "S3 coded" "$MINIO_PORT"
}

part_minio() {
    start_minio
    timed_put "put" "$top/random" minio_client cp "$top/random" peer/bench/file
    timed_gets "get to /dev/null" minio_client cat peer/bench/file
    timed "get to a file" minio_client cp peer/bench/file "$dir/copy"
    check_copy
    if listed small "$parts" && [ -x "$own/bench_s3" ]; then
        "$own/bench_s3" "$MINIO_PORT" put bench 64 "$duration" 1000000000 4096 >"$top/result"
        note "4 KiB writes/s" "$(jq .per_second "$top/result")"
        objects=$(jq .requests "$top/result")
        note "4 KiB reads/s" "$("$own/bench_s3" "$MINIO_PORT" get bench 64 "$duration" "$objects" 4096 | jq .per_second)"
    fi
}

# A put that began before all three servers were connected would write two shards only.
minio_healthy() {
    minio_client admin info --json peer | jq -e '[.info.servers[].drives[]? | select(.state == "ok")] | length == 3' >/dev/null
}

part_micro() {
    {
        "$build/bench_raft" --json --seconds 1
        "$build/bench_session" --json --seconds 1
        "$build/bench_store" --json --seconds 1 "$dir/store"
    } | jq -r '"\(.what) \(.how) \(.group) x \(.bytes) B, operations/s|\(.operations_per_s)"' >"$top/result"
    while IFS='|' read -r name value; do
        note "$name" "$value"
    done <"$top/result"
}

# Each build fills its node once, and keeps it between the runs.
part_start() {
    many=../many-$system
    if [ ! -e "$dir/$many" ]; then
        "$shoal" init -d "$dir/$many" >/dev/null
        start "$many"
        "$shoal" bench -d "$dir/$many" --size 100 --keys 100000 --clients 500 --seconds 30 write >/dev/null 2>&1
        stop_all
    fi
    sync -f "$top"
    rm "$dir/$many.out"
    timed "start with 100,000 names" start "$many"
}

# ---- the runs ----

clear_part() {
    stop_all
    rm -rf "$dir"
    mkdir "$dir"
}

list_builds() { # PART TURN BUILD...
    wanted=$1
    turn=$2
    shift 2
    echo "this|$turn|$own|${streams:-}"
    for other in "$@"; do
        build=${other%:*}
        if [ "$build" = "$other" ] || listed "$wanted" "$(echo "${other##*:}" | tr , ' ')"; then
            echo "$(basename "$(realpath "$build" | sed 's|/build/[^/]*$||')")|$turn|$build|${streams:-}"
        fi
    done
}

# Prints one line for each turn of a run: SYSTEM|PART|BUILD|STREAMS. Figures that are compared are measured close together.
list_turns() { # BUILD...
    for part in compress large plain s3 minio coded cold small micro start; do
        listed "$part" "$parts" || continue
        case $part in
        plain) echo "this|plain|$own" ;;
        minio) echo "MinIO|minio|" ;;
        s3)
            for streams in $stream_counts; do
                list_builds s3 s3_copies "$@"
                list_builds s3 s3_coded "$@"
                ! listed minio "$parts" || echo "MinIO|s3_minio||$streams"
            done
            ;;
        *) list_builds "$part" "$part" "$@" ;;
        esac
    done
}

for part in $parts; do
    listed "$part" "plain large coded s3 compress small minio cold micro start" || fail "unknown part '$part' in PARTS"
done
for other in "$own" "$@"; do
    [ -x "${other%:*}/shoal" ] || fail "${other%:*}/shoal does not exist; build it first"
done
! listed s3 "$parts" || [ -x "$own/bench_s3" ] || fail "$own/bench_s3 does not exist; build it first"
if listed minio "$parts"; then
    if command -v minio >/dev/null && command -v mc >/dev/null; then
        isolate "$@"
    else
        echo "versus.sh: minio or mc is not in PATH; MinIO is left out" >&2
        parts=$(echo "$parts" | sed 's/minio//')
    fi
fi
scratch ""
top=$dir
trap 'dir=$top; cleanup' EXIT
dir=$top/part
head -c "${size}M" /dev/urandom >"$top/random"
list_turns "$@" >"$top/turns"
for run in $(seq "$runs"); do
    while IFS='|' read -r system part build streams <&3; do
        shoal=$build/shoal
        clear_part
        "part_$part"
    done 3<"$top/turns"
    tac "$top/turns" >"$top/reversed"
    mv "$top/reversed" "$top/turns"
done
echo "Medians of $runs runs (lowest to highest), with a file of $size MiB, on $(nproc) cores."
echo
awk -F '|' -f "$bench/versus.awk" "$top/figures"
