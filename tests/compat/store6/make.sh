#!/bin/sh
# Makes chunk_files.tar.xz with the program $SHOAL: one node with seven files, whose chunks span LMDB files with an index.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
"$SHOAL" init -d "$work/node" --arcs 4 --replicas 1
(ulimit -f 32768 && exec "$SHOAL" node -d "$work/node" --listen 127.0.0.1:0 --name one >"$work/out") &
node=$!
trap 'kill "$node" 2>/dev/null; rm -rf "$work"' EXIT
until grep -qs '^ready:' "$work/out"; do
    kill -0 "$node"
    sleep 0.1
done
for i in 1 2 3 4 5 6 7; do
    yes "file $i" | head -c 3000000 | "$SHOAL" put -d "$work/node" - "f/$i"
done
sleep 5 # for the indexing
kill "$node"
wait "$node"
tar -cJSf "$here/chunk_files.tar.xz" -C "$work/node" --owner=0 --group=0 .
