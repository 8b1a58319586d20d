#!/bin/sh
# Makes node.tar.xz with the program $SHOAL and the tool library_objects beside it: one node of protocol 8 with bucket
# records, system parts, retained versions, delete markers and a legal hold.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
"$SHOAL" init -d "$work/node" --arcs 4 --replicas 1
"$SHOAL" node -d "$work/node" --listen 127.0.0.1:0 --name one >"$work/out" &
node=$!
trap 'kill "$node" 2>/dev/null || true; rm -rf "$work"' EXIT
until grep -qs '^ready:' "$work/out"; do
    kill -0 "$node"
    sleep 0.1
done
for step in store update; do
    "$(dirname "$SHOAL")/library_objects" "$step" "$work/node"
done
kill "$node"
wait "$node"
tar -cJSf "$here/node.tar.xz" -C "$work/node" --owner=0 --group=0 .
