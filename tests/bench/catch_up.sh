#!/bin/sh
# catch_up.sh [MIB]: what it costs to bring a replica up to date. One arc holds MIB (default 1024) in files of 32 KiB.
#   1. A second node joins: its peak of private memory, and the slowest write to the root group meanwhile.
#   2. A third node joins, and is killed again and again while it installs the snapshot.
#   3. That node misses some writes, the two others restart in turn, and it returns: the bytes that it receives.
#   4. In swarms of 16 and 1,024 arcs with 48 MiB, a node misses 3 MiB: the bytes on the interface when it returns.
# SHOAL is the program (default build/release/shoal). The nodes lie below TMPDIR. It needs jq, ip and unshare.
set -eu
if [ -z "${OWN_NETWORK:-}" ]; then
    OWN_NETWORK=1 exec unshare -rn sh "$0" "$@"
fi
ip link set lo up
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
mib=${1:-1024}
scratch ""

metric() { # NODE NAME: the sum over all labels
    "$shoal" metrics -d "$dir/$1" | awk -v name="shoal_$2" '$1 == name || index($1, name "{") == 1 {sum += $2} END {printf "%.0f\n", sum}'
}

interface_bytes() {
    awk '$1 == "lo:" {print $2}' /proc/net/dev
}

put_files() { # PREFIX COUNT
    rm -rf "$dir/files" && mkdir "$dir/files"
    head -c "$(($2 * 32768))" /dev/urandom | split -a 5 -b 32768 - "$dir/files/"
    "$shoal" put -r -d "$dir/1" "$dir/files" "b/$1/" >/dev/null 2>&1
}

has_replicas() { # COUNT
    [ "$("$shoal" status -d "$dir/1" --json | jq '.members | length')" = "$1" ] && healthy
}

restart() { # NODE PROCESS SIGNAL
    kill "-$3" "$2"
    wait "$2" 2>/dev/null || true
    start "$1" --listen "$(sed -n 's/^ready:.* \(127[0-9.:]*\).*/\1/p' "$dir/$1.out")"
}

ARCS=1 swarm 1
first=$pid
put_files all $((mib * 32))

start 2 --join "$("$shoal" invite -d "$dir/1")"
second=$pid
began=$(now_ms) slowest=0
while [ -d "/proc/$second" ]; do
    grep RssAnon "/proc/$second/status"
    sleep 0.05
done >"$dir/memory" 2>/dev/null &
sampler=$!
until has_replicas 2; do
    asked=$(now_ms)
    "$shoal" invite -d "$dir/2" >/dev/null
    took=$(($(now_ms) - asked))
    [ "$took" -le "$slowest" ] || slowest=$took
    sleep 0.2
done
kill "$sampler"
echo "join: $(($(now_ms) - began)) ms, $(($(sort -k2 -n "$dir/memory" | awk 'END {print $2}') / 1024)) MiB of private memory," \
    "slowest root write $slowest ms"

start 3 --join "$("$shoal" invite -d "$dir/1")"
until [ "$(metric 3 peer_received_bytes_total)" -gt $((mib * 1048576)) ]; do
    sleep 0.1
done
sleep 1
for delay in 0.5 1 1.5; do
    kill -9 "$pid"
    wait "$pid" 2>/dev/null || true
    background 3 "$shoal" node -d "$dir/3" --listen 127.0.0.1:0
    pid=$!
    sleep "$delay"
done
restart 3 "$pid" 9
retry has_replicas 3
echo "after four kills during the installation: $(metric 3 peer_received_bytes_total) more bytes received"

for count in 5 1000; do
    kill -9 "$pid"
    wait "$pid" 2>/dev/null || true
    put_files "more-$count" "$count"
    restart 1 "$first" 15 && first=$pid
    restart 2 "$second" 15 && second=$pid
    start 3
    retry healthy
    echo "return after $((count * 32768)) missed bytes: $(metric 3 peer_received_bytes_total) bytes received," \
        "$(metric 3 snapshots_installed_total) snapshots"
done

for arcs in 16 1024; do
    cleanup
    scratch ""
    ARCS=$arcs swarm 3
    put_files all 1536
    retry healthy
    kill "$pid"
    wait "$pid"
    put_files more 96
    sleep 2 # The logs are compacted.
    before=$(interface_bytes)
    start 3
    retry healthy
    sleep 5 # A needless snapshot would still be in transit.
    echo "return to $arcs arcs after $((96 * 32768)) missed bytes: $(($(interface_bytes) - before)) bytes on the interface"
done
