#!/bin/sh
# LMDB files lose their first pages. Without the two meta pages, a lone node still recovers every file of every kind of
# bucket, and no removed one. A node with peers heals after a larger loss too.
. "$(dirname "$0")/lib.sh"

BUCKETS='plain coded sealed tree'
export XDG_CONFIG_HOME="$work/config"

must() {
    "$@" >"$work/stdout" 2>&1 || fail "$*: $(cat "$work/stdout")"
}

zero_heads() { # DIRECTORY KIB
    find "$1" -name data.mdb -exec dd if=/dev/zero of={} bs="$2"K count=1 conv=notrunc status=none ';'
}

has_all() { # N BUCKET...
    node=$1
    shift
    for bucket; do
        rm -rf "$work/out"
        must shoal "$node" get -r "$bucket/" "$work/out"
        must diff -r "$work/files" "$work/out"
    done
}

mkdir "$work/files"
for i in $(seq 50); do
    random_file "$work/files/$i" $((i * i * 40))
done
random_file "$work/files/large" 2500000

found 0 --arcs 4 --replicas 1
must shoal 0 bucket create coded class=coded after=0 compress=zstd
must shoal 0 bucket create sealed --encrypt
must shoal 0 bucket create tree layout=fs
for bucket in $BUCKETS; do
    must put 0 "$work/files/40" "$bucket/removed"
    must put 0 "$work/files/41" "$bucket/1"
    must shoal 0 sync --delete "$work/files" "$bucket/"
done
stop_node 0

for part in chunks meta .; do
    rm -rf "$work/1"
    cp -a "$work/0" "$work/1"
    zero_heads "$work/1/$part" 8
    if [ $part != chunks ]; then
        refused 1 'rescue.* --repair' "the start names the repair" shoal 1 node --listen 127.0.0.1:0
        must shoal 1 rescue --repair --yes
    fi
    start 1
    # shellcheck disable=SC2086 # a list
    has_all 1 $BUCKETS
    stop_node 1
    ok "all files survive the loss of the meta pages in $part/"
done

zero_heads "$work/0" 8
must shoal 4 rescue --from "$work/0" --yes
start 4
# shellcheck disable=SC2086 # a list
has_all 4 $BUCKETS
stop_node 4
ok "rescue --from reads such a directory"

is_rebuilt() {
    shoal 3 ok-to-stop 2 >/dev/null 2>&1 && healthy 3 3
}

rm -r "$work/1"
swarm 3 --arcs 4
must shoal 1 sync "$work/files" plain/
for part in meta log chunks; do
    for kib in 16 24 64; do
        stop_node 3
        zero_heads "$work/3/$part" $kib
        start 3
        wait_for 60 "node 3 is rebuilt without $kib KiB of $part/" is_rebuilt
        has_all 3 plain
    done
    ok "a node with peers heals without the beginning of $part/"
done
