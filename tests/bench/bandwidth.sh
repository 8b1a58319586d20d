#!/bin/sh
# bandwidth.sh [DIR]: the rates that --bwlimit and 'shoal bandwidth' achieve on three nodes, whose data is under DIR.
set -eu
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
scratch "${1:-}"
export XDG_CONFIG_HOME="$dir/config"

metric() { # NODE NAME
    "$shoal" metrics -d "$dir/$1" | awk -v name="shoal_$2" '$1 == name {print $2}'
}

timed() { # WHAT KIB COMMAND...: the command transfers KIB
    what=$1 kib=$2 began=$(now_ms)
    shift 2
    "$@" >/dev/null
    echo "$what: $((kib * 1000 / ($(now_ms) - began))) KiB/s"
}

is_repaired() {
    [ "$(metric 3 chunks_repaired_total)" -ge "$1" ]
}

ARCS=4 swarm 3
third=$pid
"$shoal" invite -d "$dir/1" --client | "$shoal" login --as bench >/dev/null
mkdir "$dir/tree"
head -c 24M /dev/urandom >"$dir/large"
head -c 6M /dev/urandom | split -b 200K - "$dir/tree/"
timed "put --bwlimit 2MiB" 24576 "$shoal" put -s bench --bwlimit 2MiB "$dir/large" b/large
timed "get --bwlimit 2MiB" 24576 "$shoal" get -s bench --bwlimit 2MiB b/large -
timed "sync --bwlimit 500KiB" 6144 "$shoal" sync -s bench --bwlimit 500KiB "$dir/tree" b/tree
timed "sync --back --bwlimit 500KiB" 6144 "$shoal" sync -s bench --back --bwlimit 500KiB "$dir/back" b/tree

for n in 1 2 3; do
    "$shoal" bandwidth -d "$dir/$n" --upload 2MiB --background 1MiB >/dev/null
done
timed "a remote get at --upload 2MiB" 24576 "$shoal" get -s bench b/large -

"$shoal" bandwidth -d "$dir/1" --upload 122KiB >/dev/null
before=$(metric 1 'peer_sent_bytes_total{lane="bulk"}')
head -c 3M /dev/urandom >"$dir/slow"
timed "a put at --upload 122KiB (1 Mbit/s)" 3072 "$shoal" put -d "$dir/1" "$dir/slow" b/slow
echo "bytes sent for it: $((($(metric 1 'peer_sent_bytes_total{lane="bulk"}') - before) * 100 / 3145728)) %"

"$shoal" bandwidth -d "$dir/1" --upload none >/dev/null
kill "$third"
wait "$third"
head -c 24M /dev/urandom | "$shoal" put -d "$dir/1" - b/missed
start 3
retry is_repaired 2
timed "repair at --background 1MiB" $((20 * 1024)) retry is_repaired $(($(metric 3 chunks_repaired_total) + 20))
