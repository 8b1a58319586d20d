#!/bin/sh
# distant_mount.sh [TRIP_MS]: the mount of a login whose node is TRIP_MS (30) away. It needs root, and runs in a network
# namespace of its own. The counts of requests include a poll each second.
#
#   PARTS   default "trips bytes slow": the requests of git, grep and SQLite; sequential and random transfers; the longest
#           stat of an uncached name during transfers at 2 Mbit/s
set -eu
if [ -z "${SHOAL_BENCH_ISOLATED:-}" ]; then
    SHOAL_BENCH_ISOLATED=1 exec unshare --mount --net sh "$0" "$@"
fi
ip link set lo up
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
scratch ""
export XDG_CONFIG_HOME="$dir/config"
top=$dir/mount
mount_pid=

remount() { # KBIT_PER_S OPTION...
    if [ -n "$mount_pid" ]; then
        umount "$top"
        wait "$mount_pid"
    fi
    echo "$1" >"$dir/rate"
    shift
    background mount "$shoal" mount -f "$@" bench "$top"
    mount_pid=$!
    retry mountpoint -q "$top"
}

requests() {
    "$shoal" metrics -d "$dir/1" | awk '/^shoal_operations_total.operation="fs/ { sum += $2 } END { print sum + 0 }'
}

received_kib() {
    awk '{ sum += $1 } END { printf "%.0f", sum / 1024 }' "$dir/proxy.log"
}

measure() { # WHAT COMMAND...
    what=$1
    shift
    kib=$(received_kib) count=$(requests) since=$(now_ms)
    "$@" >/dev/null
    printf '%-20s %6d ms %5d requests %7d KiB received\n' "$what" $(($(now_ms) - since)) $(($(requests) - count)) \
        $(($(received_kib) - kib))
}

part_trips() {
    remount 0 -d "$dir/1"
    for folder in $(seq 5); do
        mkdir -p "$top/repo/src/$folder"
        head -c 80000 /dev/urandom | split -b 2000 - "$top/repo/src/$folder/"
    done
    sleep 1 # Git reads the files that are as new as its index.
    git -C "$top/repo" init -q
    git -C "$top/repo" add .
    git -C "$top/repo" -c user.name=bench -c user.email=bench@example.org commit -qm first
    remount 0 -s bench
    for turn in first repeated; do
        sleep 2
        measure "$turn-status" git -C "$top/repo" status
    done
    remount 0 -s bench
    for turn in first repeated; do
        sleep 2
        measure "$turn-grep" grep -rc x "$top/repo/src"
    done
    measure 100-inserts python3 -c 'import sqlite3, sys
sqlite3.connect(sys.argv[1]).executescript("create table t (a);" + "insert into t values (1);" * 99)' "$top/db"
}

part_bytes() {
    head -c 64M /dev/urandom >"$dir/large"
    remount 0 -s bench
    measure write-64MiB dd if="$dir/large" of="$top/large" bs=1M conv=fsync status=none
    remount 0 -s bench
    measure read-64MiB cmp "$dir/large" "$top/large"
    remount 0 -s bench
    measure 50-random-reads python3 -c 'import os, random, sys
one, other = (os.open(path, os.O_RDONLY) for path in sys.argv[1:])
for offset in random.Random(1).sample(range(0, 64 << 20, 4096), 50):
    assert os.pread(one, 4096, offset) == os.pread(other, 4096, offset)' "$dir/large" "$top/large"
}

# The directory has more names than a listing fetches ahead, so each new name needs a request.
stat_during() { # WHAT COMMAND...
    remount 2000 -s bench
    python3 -c 'import os, subprocess, sys, time
def stat(name):
    time.sleep(0.2)
    since = time.monotonic()
    os.path.exists(f"{sys.argv[1]}/{name}")
    return 1000 * (time.monotonic() - since)
for turn in range(5):
    stat(f"first{turn}")
since, transfer, times = time.monotonic(), subprocess.Popen(sys.argv[3:]), []
while transfer.poll() is None:
    times.append(stat(f"absent{len(times)}"))
print(f"{sys.argv[2]:20} {1000 * (time.monotonic() - since):6.0f} ms; {len(times)} stats of {min(times):.0f} to {max(times):.0f} ms")
sys.exit(transfer.returncode)' "$top/names" "$@"
}

part_slow() {
    remount 0 -d "$dir/1"
    mkdir "$top/names"
    (cd "$top/names" && seq 300 | xargs mkfifo)
    head -c 4M /dev/urandom >"$dir/slow"
    stat_during slow-write-4MiB dd if="$dir/slow" of="$top/slow" bs=1M conv=fsync status=none
    stat_during slow-read-4MiB cmp "$dir/slow" "$top/slow"
}

trap 'umount -l "$top" || true; cleanup' EXIT
mkdir "$top"
echo 0 >"$dir/rate"
background proxy python3 -B tests/bench/slow_link.py 7441 7440 "${1:-30}" "$dir/rate"
retry grep -q ready "$dir/proxy.log"
swarm 1 --listen 127.0.0.1:7440 --advertise 127.0.0.1:7441
"$shoal" bucket -d "$dir/1" create bench layout=fs versions=0
"$shoal" invite -d "$dir/1" --client --prefix bench/ | "$shoal" login --as bench >/dev/null
for part in ${PARTS:-trips bytes slow}; do
    "part_$part"
done
