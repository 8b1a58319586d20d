#!/bin/sh
# scale.sh [PART...]: three nodes on this machine, with more than tests have time for. All parts take most of an hour.
#
#   streams  eight files of STREAM_MIB (1024) go in at once, and come out: the peak of private memory
#   huge     one file of HUGE_GIB (100) that repeats itself: memory, the size of its row, the time for its last 4 KiB
#   names    NAMES (10000000) files of 100 bytes: rates, a page from the middle, starts, bytes of meta for each
#   large    LARGE_NAMES (3000000) files of 100 bytes: the time to serve after kill -9, du, and a backup's size and memory.
#            With KEEP=DIRECTORY the nodes stay there for the next run. They listen on PORT (17400) + 1 to 3
#   rolling  the same nodes and files: each node is stopped for five seconds in turn, under load
#   room     ROOM_GIB (20) are stored, and nine files in ten removed under traffic: what the disks hold afterwards.
#            Beside it the other way to give room back: a compacted copy of the store
#   tree     TREE (/usr/include) goes in while a node is killed, is synced, and comes out; beside rsync and cp
#
# SHOAL is the program (default build/release/shoal). The nodes lie below TMPDIR. It needs jq, rsync, time and lmdb-utils.
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
export LC_ALL=C

timed() { # COMMAND...: $ms
    began=$(now_ms)
    "$@"
    ms=$(($(now_ms) - began))
}

# with_peak WHAT COMMAND...
with_peak() {
    what=$1
    shift
    : >"$dir/sampling"
    while [ -e "$dir/sampling" ]; do
        # shellcheck disable=SC2046,SC2086 # a list
        grep -h RssAnon $(printf '/proc/%s/status ' $pids) || break
        sleep 0.2
    done >"$dir/samples" &
    sampler=$!
    timed "$@"
    rm "$dir/sampling"
    wait "$sampler"
    awk -v what="$what" -v ms="$ms" '$2 > most {most = $2}
        END {printf "%s: %.1f s, at most %.0f MB of private memory in a node\n", what, ms / 1000, most * 1024 / 1e6}' "$dir/samples"
}

# content NUMBER MIB: a multiple of 32. Each block is rotated by another amount, so that no two chunks are alike.
content() {
    for block in $(seq $(($1 * $2 / 32)) $((($1 + 1) * $2 / 32 - 1))); do
        tail -c "+$((block + 1))" "$dir/block"
        head -c "$block" "$dir/block"
    done
}

store() { # NUMBER MIB
    content "$1" "$2" | "$shoal" put -d "$dir/$(($1 % 3 + 1))" - "files/$1"
}

verify() { # NUMBER MIB
    [ "$("$shoal" get -d "$dir/$((($1 + 1) % 3 + 1))" "files/$1" - | cksum)" = "$(content "$1" "$2" | cksum)" ]
}

eight() { # FUNCTION MIB
    workers=
    for i in $(seq 8); do
        "$1" "$i" "$2" &
        workers="$workers $!"
    done
    for worker in $workers; do
        wait "$worker"
    done
}

part_streams() {
    with_peak "eight streams in" eight store "${STREAM_MIB:=1024}"
    with_peak "eight streams out, equal" eight verify "$STREAM_MIB"
}

store_huge() {
    yes "$dir/block" | head -n $((HUGE_GIB * 32)) | xargs cat | "$shoal" put -d "$dir/1" - huge
}

part_huge() {
    with_peak "${HUGE_GIB:=100} GiB in" store_huge
    timed "$shoal" get -d "$dir/3" --range $((HUGE_GIB * 1073741824 - 4096))- huge - >"$dir/end"
    tail -c 4096 "$dir/block" | cmp - "$dir/end"
    echo "its last 4 KiB: $ms ms"
    with_peak "$HUGE_GIB GiB out, with the digest that went in" "$shoal" get -d "$dir/2" huge /dev/null
    stop_all
    for table in names heap; do
        mdb_dump -s "$table" "$dir/1/meta"
    done | awk '/^ / {bytes += length($1) / 2} END {print "its row:", bytes, "bytes"}'
}

traffic() { # ARGUMENT...
    "$shoal" bench -d "$dir/1" --node "$dir/2" --node "$dir/3" --json "$@" 2>>"$dir/bench.log"
}

page() { # PREFIX
    [ "$("$shoal" ls -d "$dir/2" -r "$1" 2>/dev/null | head -n 1000 | wc -l)" -eq 1000 ]
}

restart() { # SIGNAL: of the node that was started last
    kill "-$1" "$pid"
    wait "$pid" 2>/dev/null || true
    pids=${pids% *}
    start 3
}

part_names() {
    names=0 before=0 since=$(now_ms) tenth=$((${NAMES:=10000000} / 10))
    while [ "$names" -lt "$NAMES" ]; do
        traffic write --size 100 --keys 100000000 --clients 768 --seconds 5 >>"$dir/runs"
        names=$("$shoal" bucket -d "$dir/1" --json stat bench | jq .files)
        if [ $((names / tenth)) -gt $((before / tenth)) ]; then
            echo "$names names: $(((names - before) * 1000 / ($(now_ms) - since))) a second"
            before=$names since=$(now_ms)
        fi
    done
    echo "errors: $(jq -s 'map(.errors) | add' "$dir/runs")"
    timed page "$("$shoal" ls -d "$dir/1" bench/ | awk '{folder[NR] = $0} END {print folder[int(NR / 2) + 1]}')"
    echo "1,000 names from the middle: $ms ms"
    echo "meta: $(($(du -sk "$dir/1/meta" | cut -f 1) * 1024 / names)) bytes a name"
    for signal in TERM KILL; do
        restart "$signal"
        echo "ready after SIG$signal: ${ready_ms##* } ms"
    done
}

start_large() { # NODE [ARGUMENT...]
    number=$1
    shift
    start "$number" --listen "127.0.0.1:$((${PORT:-17400} + number))" "$@"
}

large_names() {
    "$shoal" bucket -d "$dir/1" --json stat bench | jq .files
}

# One node stores the names and two others join, which takes a third of the processor time.
fill_large() {
    "$shoal" init -d "$dir/1" >/dev/null
    start_large 1
    until "$shoal" bench -d "$dir/1" write --size 100 --keys 100000000 --clients 768 --seconds 3 >>"$dir/runs" 2>&1 &&
        [ "$(large_names)" -ge "${LARGE_NAMES:-3000000}" ]; do
        kill -0 "$pid"
    done
    for n in 2 3; do
        start_large "$n" --join "$("$shoal" invite -d "$dir/1")"
    done
}

# Prints the processor time of the node that was started last, and the bytes that it has read with system calls.
usage() {
    awk -v hz="$(getconf CLK_TCK)" 'NR == 1 {cpu = ($14 + $15) / hz} /^rchar/ {bytes = $2}
        END {printf "%.2f s of processor time, %.1f MB read", cpu, bytes / 1e6}' "/proc/$pid/stat" "/proc/$pid/io"
}

crash() { # WHAT
    "$shoal" put -d "$dir/1" /dev/null probe >/dev/null
    for round in 1 2 3; do
        restart_large TERM # or repeated crashes would widen the check
        await_check
        sleep 5
        restart_large KILL
        "$shoal" stat -d "$dir/3" probe >/dev/null
        echo "$1: ready ${ready_ms##* } ms and serving $(($(now_ms) - started)) ms after kill -9; $(usage)"
        await_check
    done
    echo "$1: checked after $(($(now_ms) - started)) ms; $(usage)"
}

restart_large() { # SIGNAL
    kill "-$1" "$pid"
    wait "$pid" 2>/dev/null || true
    pids=${pids% *}
    : >"$dir/3.out"
    start_large 3
}

await_check() {
    while grep -qs shoal-checker "/proc/$pid/task"/*/comm; do
        sleep 0.1
    done
}

measured() { # WHAT COMMAND...
    what=$1
    shift
    command time -f "$what: %e s, %U + %S s of processor time, at most %M KiB of memory" "$@"
}

open_large() {
    stop_all
    for n in 1 2 3; do
        rm -r "${dir:?}/$n" "$dir/$n.out"
        mkdir -p "${KEEP:=$dir/large}/$n"
        ln -s "$(realpath "$KEEP/$n")" "$dir/$n"
    done
    if [ -d "$dir/3/meta" ]; then
        for n in 1 2 3; do
            start_large "$n"
        done
    else
        fill_large
    fi
    until healthy && [ "$("$shoal" status -d "$dir/1" --json | jq '[.members[].replicas] | min == max')" = true ]; do
        sleep 1
    done
    await_leaders
    names=$(large_names)
}

repeat() { # FILE COMMAND...: until the file exists or the command fails
    until [ -e "$1" ]; do
        (shift && "$@") || return
    done
}

# A client with a login changes nodes by itself.
copy_tree() {
    rm -rf "$dir/back"
    "$shoal" put -s rolling -r "$dir/tree" bench/tree/ >/dev/null &&
        "$shoal" get -s rolling -r bench/tree/ "$dir/back" >/dev/null && diff -r "$dir/tree" "$dir/back" && echo equal
}

# The clients of `shoal bench` never retry, so they use the two nodes that stay up.
restart_under_load() { # NODE
    retry "$shoal" ok-to-stop -d "$dir/$1" "$1" >/dev/null
    repeat "$dir/$1.done" "$shoal" bench -d "$dir/$(($1 % 3 + 1))" --node "$dir/$((($1 + 1) % 3 + 1))" --json mixed \
        --size 100 --keys 1000 >"$dir/traffic" 2>>"$dir/bench.log" &
    users=$!
    sleep 4
    pid=${pids# } pid=${pid%% *} pids=${pids#" $pid"}
    kill "$pid"
    wait "$pid"
    sleep 5
    : >"$dir/$1.out"
    start_large "$1"
    timed retry healthy
    : >"$dir/$1.done"
    wait "$users"
    jq -rs --arg what "node $1: ready after ${ready_ms##* } ms, healthy $ms ms later" \
        '"\($what); \(map(.ops_per_second * .seconds) | add | round) operations, \(map(.errors) | add) errors"' "$dir/traffic"
}

part_rolling() {
    open_large
    export XDG_CONFIG_HOME="$dir/config"
    "$shoal" invite -d "$dir/1" --client --name "rolling-$$" | "$shoal" login --as rolling >/dev/null
    mkdir "$dir/tree"
    head -c 100000 /dev/urandom | split -b 100 -a 3 - "$dir/tree/"
    repeat "$dir/3.done" copy_tree >"$dir/trees" &
    copier=$!
    for n in 1 2 3; do
        restart_under_load "$n"
    done
    wait "$copier"
    echo "$names names; meanwhile a login stored and read 1,000 files $(wc -l <"$dir/trees") times without an error"
}

part_large() {
    await_leaders
    crash "an empty node"
    open_large
    crash "$names names"
    timed "$shoal" du -d "$dir/1" --total bench/
    echo "du --total: $ms ms"
    measured backup "$shoal" backup -d "$dir/1" "$dir/backup"
    echo "it takes $(($(du -sk "$dir/backup" | cut -f 1) * 1024 / names)) bytes on disk for each name"
}

held_mib() { # by the node that holds most
    du -sm "$dir/1" "$dir/2" "$dir/3" | sort -n | awk 'END {print $1}'
}

part_room() {
    files=$((${ROOM_GIB:=20} * 16))
    for i in $(seq "$files"); do
        store "$i" 64
    done
    live=$((files / 10 * 64))
    echo "a node holds $(held_mib) MiB"
    "$shoal" bench mixed -d "$dir/1" --node "$dir/2" --node "$dir/3" --clients 4 --keys 100 --size 64KiB --seconds 300 \
        --json >"$dir/traffic" 2>"$dir/bench.log" &
    users=$! since=$(now_ms)
    for i in $(seq "$files"); do
        [ $((i % 10)) -eq 0 ] || "$shoal" rm -d "$dir/1" --now "files/$i"
    done
    while [ "$(held_mib)" -ge $((live * 13 / 10)) ] && [ ! -s "$dir/traffic" ]; do
        sleep 1
    done
    echo "after $((($(now_ms) - since) / 1000)) s it holds $(held_mib) MiB for $live live ones"
    wait "$users" || true
    echo "when five minutes of traffic are over: $(held_mib) MiB"
    jq -r '"meanwhile: \(.ops_per_second) operations/s, \(.errors) errors, in ms \(.latency_ms)"' "$dir/traffic"
    verify 10 64
    stop_all
    mkdir "$dir/copy"
    timed mdb_copy -c "$dir/1/chunks" "$dir/copy"
    echo "a compacted copy instead: $ms ms without writes, and $(du -sm "$dir/copy" | cut -f 1) MiB of free room first"
}

listing() { # DIRECTORY
    find "$1/" -printf '%P %y %m %T@ %l\n' | sort
}

tree_row() { # WHAT COMMAND...
    what=$1
    shift
    began=$(now_ms)
    said=$("$@")
    sync -f "$dir"
    ms=$(($(now_ms) - began))
    printf '%-24s %6d ms %6d files/s  %s\n' "$what" "$ms" $((files * 1000 / ms)) "$said"
}

part_tree() {
    : "${TREE:=/usr/include}"
    files=$(find "$TREE/" ! -type d | wc -l)
    find "$TREE/" -type f -exec cat {} + >/dev/null # all read it from the page cache
    tree_row "cp -r" cp -r "$TREE/" "$dir/cp"
    tree_row "rsync -a" rsync -a "$TREE/" "$dir/rsync"
    (sleep 1 && kill -KILL "$pid") &
    tree_row "put -r, a node killed" "$shoal" put -d "$dir/1" -r "$TREE" trees/one/
    wait $!
    pids=${pids% *}
    tree_row "sync" "$shoal" sync -d "$dir/1" "$TREE" trees/one/
    tree_row "get -r" "$shoal" get -d "$dir/2" -r trees/one/ "$dir/back"
    diff -r --no-dereference "$TREE/" "$dir/back"
    listing "$TREE" >"$dir/listing"
    listing "$dir/back" | diff "$dir/listing" -
    echo "contents, modes, times and links are equal"
}

[ $# -gt 0 ] || set -- streams huge names room tree
for part; do
    command -v "part_$part" >/dev/null || { echo "scale.sh: there is no part '$part'" >&2 && exit 2; }
    echo "== $part"
    scratch
    head -c 32M /dev/urandom >"$dir/block"
    swarm 3
    "part_$part"
    cleanup
done
