#!/bin/sh
# mount.sh [DIR]: shoal mount beside GlusterFS and SeaweedFS. Each runs alone, with three copies on the disk of DIR
# (default build/) and its default caches. Only Shoal syncs every change before it returns. It needs root, Debian's
# glusterfs-server, and weed from conda-forge's seaweedfs on the PATH. Each figure is the median of RUNS.
#
#   SYSTEMS   default "shoal gluster seaweedfs"; "baseline" is the build of Shoal in BASELINE
#   PARTS     default "tree synced large"; "many" compares a directory of FILES (default 1000000) with one of 1000
#   SIZE_MIB  of the large file (default 1024)
#   RUNS      default 3
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
size=${SIZE_MIB:-1024}
runs=$(seq "${RUNS:-3}")
peer=
current=$shoal

# ---- the systems -----------------------------------------------------------------------------------------------------

start_shoal() {
    swarm 3
    await_leaders
    "$shoal" bucket -d "$dir/1" create bench layout=fs versions=0
    background mount "$shoal" mount -f -d "$dir/1" bench "$top"
    mount_pid=$!
}

start_gluster() {
    mkdir "$dir/peer"
    unshare --mount --net --pid --mount-proc --fork --kill-child sh tests/bench/gluster.sh "$dir/peer" >"$dir/peer.log" 2>&1 &
    peer=$!
    retry test -e "$dir/peer/ready"
    top=/proc/$peer/root$dir/peer/mount
}

start_seaweedfs() {
    mkdir "$dir/master" "$dir/1" "$dir/2" "$dir/3" "$dir/filer"
    background master weed master -ip=127.0.0.1 -port=19300 -mdir="$dir/master" -peers=none -defaultReplication=002 \
        -volumeSizeLimitMB=1024 -telemetry=false
    for n in 1 2 3; do
        background "$n" weed volume -ip=127.0.0.1 -port="1931$n" -dir="$dir/$n" -max=100 -master=127.0.0.1:19300 -preStopSeconds=0
    done
    background filer weed filer -ip=127.0.0.1 -port=19320 -master=127.0.0.1:19300 -defaultStoreDir="$dir/filer"
    retry curl -sf -o /dev/null -F file=x http://127.0.0.1:19320/ready
    background mount weed mount -filer=127.0.0.1:19320 -dir="$top" -cacheDir="$dir"
}

stop_system() {
    [ -z "$peer" ] || kill -KILL "$peer"
    peer=
    umount -l "${dir:-}/mount" 2>/dev/null || true
    cleanup
}
trap stop_system EXIT

# ---- measuring -------------------------------------------------------------------------------------------------------

counter() { # METRIC: its sum over Shoal's nodes
    for n in 1 2 3; do
        [ "$system" != shoal ] || "$shoal" metrics -d "$dir/$n"
    done | awk -v name="$1" 'index($1, name) == 1 { sum += $2 } END { printf "%.0f", sum }'
}

busy_ticks() {
    awk '$1 == "cpu" { print $2 + $3 + $4 + $7 + $8 }' /proc/stat
}

# measure WHAT COUNT COMMAND...: records the seconds, the CPU seconds of the machine, and for each of COUNT operations
# Shoal's log entries and the kilobytes between its nodes.
measure() {
    what=$1 count=$2
    shift 2
    entries=$(counter shoal_raft_committed_entries_total) sent=$(counter shoal_peer_sent_bytes_total)
    ticks=$(busy_ticks) since=$(now_ms)
    "$@" >/dev/null
    echo "$what $(($(now_ms) - since)) $(($(busy_ticks) - ticks)) $count" \
        "$(($(counter shoal_raft_committed_entries_total) - entries)) $(($(counter shoal_peer_sent_bytes_total) - sent))" \
        >>"$dir/results"
}

report() {
    sort -s -k1,1 -k2,2n "$dir/results" | awk -v name="$label" '
        function flush() {
            if (n == 0) return
            split(rows[int((n + 1) / 2)], m)
            printf "%-10s %-18s %8.3f s %7.2f CPU s", name, m[1], m[2] / 1000, m[3] / 100
            if (m[6] > 0) printf " %8.2f entries %9.1f kB each", m[5] / m[4], m[6] / m[4] / 1000
            print ""
            n = 0
        }
        $1 != what { flush(); what = $1 }
        { rows[++n] = $0 }
        END { flush() }'
}

drop_caches() {
    sync
    echo 3 >/proc/sys/vm/drop_caches
}

# ---- the parts -------------------------------------------------------------------------------------------------------

part_tree() {
    for run in $runs; do
        for folder in $(seq 20); do
            mkdir -p "$dir/source/tree/$folder"
            head -c 400000 /dev/urandom | split -b 4000 - "$dir/source/tree/$folder/"
        done
        tar -C "$dir/source" -cf "$dir/tree.tar" tree
        measure tar-x 2000 tar -C "$top" -xf "$dir/tree.tar"
        measure mv 1 mv "$top/tree" "$top/moved$run"
        drop_caches
        measure cold-ls-lR 2000 ls -lR "$top/moved$run"
        measure cold-read-all 2000 grep -rc x "$top/moved$run"
    done
}

part_synced() {
    head -c 64M /dev/urandom >"$top/synced"
    for run in $runs; do
        measure synced-append 500 dd if=/dev/urandom of="$top/synced" bs=4k count=500 oflag=append,dsync conv=notrunc status=none
        measure synced-overwrite 500 dd if=/dev/urandom of="$top/synced" bs=4k count=500 seek=$((run * 1000)) oflag=dsync \
            conv=notrunc status=none
    done
}

# Equal content would be stored once, so each write has its own. The files stay, because freeing one would slow the next.
part_large() {
    for run in $runs; do
        openssl rand -out "$dir/large" $((size << 20))
        sync
        measure large-write 1 dd if="$dir/large" of="$top/large$run" bs=1M conv=fsync status=none
        drop_caches
        measure large-read 1 dd if="$top/large$run" bs=1M status=none
        [ "$system" = shoal ] || continue
        openssl rand -out "$dir/large" $((size << 20))
        sync
        measure large-put 1 "$shoal" put -d "$dir/1" "$dir/large" "flat/large$run"
        drop_caches
        measure large-get 1 "$shoal" cat -d "$dir/1" "flat/large$run"
    done
}

# The kernel creates one name at a time in a directory, so the rest is spread over several.
part_many() {
    for total in 1000 "${FILES:-1000000}"; do
        seq $((total / 1000 - 1)) | xargs -r -P 32 -I N sh -c "mkdir '$top/N' && cd '$top/N' && seq 1000 | xargs mkfifo"
        for run in $runs; do
            mkdir "$top/$total.$run"
            seq 1000 | sed "s|^|$top/$total.$run/|" >"$dir/names"
            measure "create@$total" 1000 xargs -a "$dir/names" mkfifo
            sleep 1 # until the cached attributes have expired
            measure "stat@$total" 1000 xargs -a "$dir/names" stat -c %s
            measure "readdir@$total" 1000 ls -l "$top/$total.$run"
        done
    done
}

for label in ${SYSTEMS:-shoal gluster seaweedfs}; do
    system=$label shoal=$current
    [ "$label" != baseline ] || system=shoal shoal=$BASELINE
    scratch "${1:-$PWD/build}"
    top=$dir/mount
    mkdir "$top"
    "start_$system"
    [ -n "$peer" ] || retry mountpoint -q "$top"
    for part in ${PARTS:-tree synced large}; do
        "part_$part"
    done
    report
    [ "$system" != shoal ] || sed -n 's/^VmHWM:[[:space:]]*/the mount has used at most /p' "/proc/$mount_pid/status"
    stop_system
done
