#!/bin/sh
# portable.sh PROGRAM...: runs a node and the main commands in a new directory. It needs only a POSIX shell, so that it
# also runs on macOS, and in Git Bash on Windows. The path of the program must be absolute.
set -eux
work=$(mktemp -d /tmp/shoal.XXXXXX)
node=
trap 'kill -9 $node || :; wait; cat log; cd /; rm -rf "$work"' EXIT
cd "$work"
export SHOAL_DATA=data

start_node() { # PROGRAM...
    : >out
    "$@" node --listen 127.0.0.1:0 --capacity 1G >out 2>>log &
    node=$!
    tries=0
    until grep -q '^ready:' out; do
        tries=$((tries + 1))
        [ "$tries" -le 120 ]
        sleep 1
    done
}

mkdir -p tree/sub
dd if=/dev/urandom of=tree/large bs=1048576 count=20
echo small >'tree/sub/日本 語'
"$@" init --replicas 1 --arcs 4
start_node "$@"
"$@" sync tree docs/
"$@" put - other/piped <tree/large

kill -9 "$node"
wait
start_node "$@"
"$@" cat other/piped | cmp - tree/large
"$@" get -r docs/ fetched
diff -r tree fetched
echo changed >fetched/large
"$@" sync --back fetched docs/
"$@" check fetched docs/
"$@" backup saved
"$@" restore saved --to restored docs/
diff -r tree restored/docs
