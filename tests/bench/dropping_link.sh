#!/bin/sh
# dropping_link.sh [MIB [EVERY_MIB]]: a put of MIB (100) through a login with a prefix, over a link that breaks after every
# EVERY_MIB (10). Prints the command's report, and the bytes that have crossed the link. It runs in a network namespace of its own.
set -eu
if [ -z "${SHOAL_BENCH_ISOLATED:-}" ]; then
    SHOAL_BENCH_ISOLATED=1 exec unshare --map-root-user --net sh "$0" "$@"
fi
ip link set lo up
cd "$(dirname "$0")/../.."
. tests/bench/lib.sh
scratch ""
export XDG_CONFIG_HOME="$dir/config"
background proxy python3 -B tests/bench/dropping_link.py 7441 7440 $((${2:-10} * 1048576))
retry grep -q ready "$dir/proxy.log"
swarm 1 --listen 127.0.0.1:7440 --advertise 127.0.0.1:7441
"$shoal" invite -d "$dir/1" --client --prefix bench/ | "$shoal" login --as bench >/dev/null
head -c "${1:-100}M" /dev/urandom >"$dir/file"
"$shoal" put -s bench "$dir/file" bench/file
"$shoal" get -d "$dir/1" bench/file - | cmp - "$dir/file"
awk 'END {printf "%d connections, %.1f MiB on the link\n", $1, $2 / 1048576}' "$dir/proxy.log"
