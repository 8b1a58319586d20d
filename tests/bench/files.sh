#!/bin/sh
# files.sh [SIZE_MIB] [DIR]: how fast three nodes on this machine take and give files, beside what bounds them and beside
# GlusterFS, all in one run.
#
#   large  a file of SIZE_MIB (default 1024), on the disk of DIR (default build/) and in memory. Beside it: the same file
#          written three times and read once; what its digests and ciphers take on all processors; GlusterFS with three
#          copies. Of processors it counts what all processes of the system used that is measured, except for the command
#          that reads or writes.
#   small  a tree of FILES files (default 6000) with the sizes of source code, by one command. Beside it: a command for
#          each file, GlusterFS, and one copy on the same disk. Then 4 KiB puts, a file each; versus has more on those.
#
# A ratio says how many times as fast Shoal is. When a clock stops, everything written is synced, of Shoal's three copies
# two at least; what is read was dropped from the page cache before.
#   SHOAL    the program (default build/release/shoal); bench_session is beside it
#   PARTS    what to measure (default "large small")
#   MEMORY   a directory in memory (default /dev/shm); empty: on the disk only
#   NO_PEER  1: without GlusterFS, which is installed from Debian's packages otherwise, if it is missing
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
size=${1:-1024}
disk=${2:-$PWD/build}
files=${FILES:-6000}
one_by_one=300
export LC_ALL=C

# ---- what is measured ----------------------------------------------------------------------------------------------

peer=

peer_installed() {
    command -v glusterd >/dev/null && return
    echo "installing glusterfs-server" >&2
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends glusterfs-server >"$dir/peer.log" 2>&1
}

# False: there is none. Its files are in $mount, seen through the namespace that it has for itself.
peer_start() {
    [ "${NO_PEER:-0}" = 0 ] || return 1
    mkdir "$dir/peer"
    if peer_installed; then
        unshare --mount --net --pid --mount-proc --fork sh tests/bench/gluster.sh "$dir/peer" >"$dir/peer.log" 2>&1 &
        peer=$!
        mount=/proc/$peer/root$dir/peer/mount
        while kill -0 "$peer" 2>/dev/null; do
            [ ! -e "$dir/peer/ready" ] || return 0
            sleep 0.1
        done
        peer=
    fi
    echo "GlusterFS is left out: $(tail -n 1 "$dir/peer.log")"
    return 1
}

# The first process of a namespace takes all others with it.
peer_stop() {
    [ -n "$peer" ] || return 0
    kill -KILL "$(cat "/proc/$peer/task/$peer/children")" 2>/dev/null || kill -KILL "$peer"
    wait "$peer" || true
    peer=
    rm -rf "$dir/peer"
}
trap 'peer_stop; cleanup' EXIT

# Seconds on processors, of all nodes or of all that GlusterFS consists of.
spent() {
    for pid in $pids; do
        cat "/proc/$pid/stat"
    done
    [ -z "$peer" ] || cat "/proc/$peer/root/proc/"[0-9]*/stat
} 2>/dev/null

cpu_seconds() {
    spent | sed 's/.*) //' | awk -v hz="$(getconf CLK_TCK)" '{t += $12 + $13} END {printf "%.2f", t / hz}'
}

clock() { # COMMAND...: $ms, and $cpu
    sync -f "$dir"
    cpu=$(cpu_seconds)
    began=$(now_ms)
    "$@"
    ms=$(($(now_ms) - began))
    cpu=$(echo "$(cpu_seconds) $cpu" | awk '{print $1 - $2}')
}

synced() { # COMMAND...
    "$@"
    sync -f "$dir"
}

# ---- a large file --------------------------------------------------------------------------------------------------

copy() { # FROM TO [ARGUMENT...]
    from=$1
    to=$2
    shift 2
    dd if="$from" of="$to" bs=1M status=none "$@"
}

three_copies() {
    copy "$dir/file" "$dir/plain" conv=notrunc oflag=append
    copy "$dir/file" "$dir/plain" conv=notrunc oflag=append
    copy "$dir/file" "$dir/plain" conv=notrunc,fsync oflag=append
}

forget() { # DIRECTORY...: out of the page cache, but for what a process has mapped
    sync -f "$dir"
    find "$@" -type f -size +1M -exec dd if={} iflag=nocache count=0 status=none \;
}

filesystem() { # DIRECTORY
    df --output=fstype "$1" | tail -n 1
}

# What is in memory takes of the room there, too.
room_mib() { # DIRECTORY
    {
        df --output=avail "$1" | tail -n 1
        [ "$(filesystem "$1")" != tmpfs ] || awk '/^MemAvailable/ {print $2}' /proc/meminfo
    } | sort -n | awk 'NR == 1 {print int($1 / 1024)}'
}

# NAME PUT_MS PUT_CPU GET_MS GET_CPU, or no numbers: the heading
large_row() {
    awk -v mib="$size" -v own="$own" 'BEGIN {
        split(own, shoal)
        printf "%-26s", ARGV[1]
        for (i = 2; i <= 4; i += 2) {
            if (ARGC == 2) {
                printf " %8s %7s %9s %6s", i == 2 ? "put, s" : "get, s", "MiB/s", "CPU s/GiB", "ratio"
            } else {
                printf " %8.2f %7.0f", ARGV[i] / 1000, mib * 1000 / ARGV[i]
                printf " %9s", ARGV[i + 1] == "-" ? "" : sprintf("%.2f", ARGV[i + 1] * 1024 / mib)
                printf " %6.2f", ARGV[i] / shoal[i / 2]
            }
        }
        print ""
    }' "$@"
}

large_shoal() {
    swarm 3
    clock "$shoal" put -d "$dir/1" "$dir/file" file
    put="$ms $cpu"
    own=$ms
    forget "$dir"
    clock "$shoal" get -d "$dir/2" file - >/dev/null
    own="$own $ms"
    # shellcheck disable=SC2086 # two numbers
    large_row Shoal $put "$ms" "$cpu"
    for pid in $pids; do
        awk '/^RssAnon/ {printf " %d", $2 / 1024}' "/proc/$pid/status"
    done >"$dir/memory"
    stop_all
    rm -rf "$dir/1" "$dir/2" "$dir/3"
}

large_plain() {
    clock three_copies
    put=$ms
    forget "$dir"
    clock copy "$dir/plain" /dev/null count="$size"
    large_row "a file, three times" "$put" - "$ms" -
    rm "$dir/plain"
}

# Of a byte that is put, the node that is asked makes a digest; the two others get it sealed, open it, and make a digest
# before they believe it. Of one that is got, the node that reads it from its disk makes a digest, and so does the command.
large_bound() {
    "$(dirname "$shoal")/bench_session" --json --seconds 0.3 >"$dir/speeds"
    # The last lines are of the best cipher, and of the largest records.
    jq -rs --argjson mib "$size" --argjson cores "$(nproc)" '
        (map({(.what): .mib_per_s}) | add) as $speed |
        [3 / $speed.digest + 2 / $speed.seal + 2 / $speed.open, 2 / $speed.digest] |
        map(. * $mib) | "\(.[0] * 1000 / $cores) \(.[0]) \(.[1] * 1000 / $cores) \(.[1])"' "$dir/speeds" >"$dir/bound"
    # shellcheck disable=SC2046 # four numbers
    large_row "digests and ciphers alone" $(cat "$dir/bound")
}

large_peer() {
    peer_start || return 0
    clock copy "$dir/file" "$mount/file" conv=fsync
    put="$ms $cpu"
    forget "$dir/peer" "$mount"
    clock copy "$mount/file" /dev/null
    # shellcheck disable=SC2086 # two numbers
    large_row GlusterFS $put "$ms" "$cpu"
    peer_stop
}

large() { # DIRECTORY
    if [ "$(room_mib "$1")" -lt $((size * 9 / 2 + 1024)) ]; then
        echo "$1 has no room for $size MiB in so many copies: left out"
        return 0
    fi
    scratch "$1"
    head -c "${size}M" /dev/urandom >"$dir/file"
    own=
    large_row "$size MiB on $(filesystem "$1")"
    large_shoal
    large_plain
    large_bound
    large_peer
    echo "private memory of the nodes:$(cat "$dir/memory") MiB"
    rm -rf "$dir"
}

# ---- small files ---------------------------------------------------------------------------------------------------

# Half of them have less than 4 KiB, one in twelve has more than 32 KiB, and the mean is 12 KiB.
make_tree() {
    # shellcheck disable=SC2046 # a list
    mkdir -p $(seq -f "$dir/tree/%03g" 0 $((files / 20)))
    awk -v files="$files" -v tree="$dir/tree" 'BEGIN {
        srand(1)
        ORS = ""
        line = "the same words in every file, behind its number\n"
        for (text = line; length(text) < 2097152;) text = text text
        for (i = 0; i < files; i++) {
            size = int(4096 * exp(1.5 * sqrt(-2 * log(1 - rand())) * cos(6.283185 * rand())))
            file = sprintf("%s/%03d/%d", tree, i / 20, i)
            print i "\n" substr(text, 1, size) >file
            close(file)
        }
    }'
}

small_row() { # NAME MS
    awk -v files="$files" -v own="$own" 'BEGIN {
        printf "%-26s %8.2f %7.0f %6.2f\n", ARGV[1], ARGV[2] / 1000, files * 1000 / ARGV[2], ARGV[2] / own
    }' "$@"
}

put_each() {
    while read -r file; do
        "$shoal" put -d "$dir/1" "$file" single/ >>"$dir/puts.log" 2>&1 # what of it was there already
    done <"$dir/some"
}

small_writes() { # CLIENTS
    "$shoal" bench write -d "$dir/1" --node "$dir/2" --node "$dir/3" --clients "$1" --seconds 5 --size 4KiB --json \
        2>/dev/null | jq -r --arg clients "$1" \
        '"4 KiB puts, \($clients) clients: \(.ops_per_second | floor)/s, half within \(.latency_ms.p50) ms, " +
            "99 % within \(.latency_ms.p99) ms"'
}

small() {
    scratch "$disk"
    make_tree
    printf '%-26s %8s %7s %6s\n' "$files files, $(du -sm --apparent-size "$dir/tree" | cut -f 1) MiB" seconds files/s ratio
    swarm 3
    clock "$shoal" put -d "$dir/1" -r "$dir/tree" tree/ >/dev/null
    own=$ms
    small_row "Shoal, put -r" "$ms"
    find "$dir/tree" -type f | head -n "$one_by_one" >"$dir/some"
    clock put_each
    small_row "Shoal, a put for each" $((ms * files / $(wc -l <"$dir/some")))
    for clients in 16 64; do
        small_writes "$clients"
    done >"$dir/writes"
    stop_all
    if peer_start; then
        clock synced cp -r "$dir/tree" "$mount/"
        small_row "GlusterFS, cp -r" "$ms"
        peer_stop
    fi
    if command -v rsync >/dev/null; then
        clock synced rsync -a "$dir/tree" "$dir/rsync"
        small_row "one copy, rsync -a" "$ms"
    fi
    clock synced cp -r "$dir/tree" "$dir/cp"
    small_row "one copy, cp -r" "$ms"
    cat "$dir/writes"
    rm -rf "$dir"
}

for part in ${PARTS:-large small}; do
    case $part in
    large)
        large "$disk"
        [ -z "${MEMORY-/dev/shm}" ] || large "${MEMORY-/dev/shm}"
        ;;
    small) small ;;
    *)
        echo "files.sh: what is the part '$part'?" >&2
        exit 2
        ;;
    esac
done
