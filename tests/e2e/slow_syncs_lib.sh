# Nodes whose syncs can be made slow. Read lib.sh first.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work

[ -z "${SANITIZE:-}" ] || skip "a library cannot be loaded in front of a sanitizer's"
export HANG_DISK="$work/slow"

slow_swarm() { # MEMBERS [OPTION...]
    export LD_PRELOAD="$TOOLS/libhang_disk.so"
    swarm "$@"
    unset LD_PRELOAD
    random_file "$work/small" 1000
    random_file "$work/large" 3000000
}

slow_syncs() { # DIRECTORY MILLISECONDS
    echo "$1/ $2" >"$HANG_DISK.new"
    mv "$HANG_DISK.new" "$HANG_DISK"
}

store_and_read() { # N FILE NAME
    shoal "$1" put "$work/$2" "$3" >/dev/null && shoal "$1" get "$3" - | cmp - "$work/$2"
}

# must_serve FOLDER N...: through each node, eight small files and a large one are stored and read back, without a retry.
must_serve() {
    local folder=$1 node file client clients='' count=0
    shift
    for node; do
        for file in large small small small small small small small small; do
            count=$((count + 1))
            store_and_read "$node" "$file" "$folder/$count" &
            clients="$clients $!"
        done
    done
    for client in $clients; do
        wait "$client" || fail "a request fails although a quorum works"
    done
}

led_by() { # N
    shoal "$1" metrics | sed -n 's/^shoal_arcs_led\({.*}\)\{0,1\} //p'
}

# begin_writes N: writes the key n of enough spaces to reach most arcs, without changing its value.
SPACES=32 writers=
begin_writes() {
    local space
    for space in $(seq "$SPACES"); do
        printf '{"space": "s%s", "then": [{"add": "n", "by": 0}]}' "$space" | shoal "$1" txn >/dev/null &
        writers="$writers $!"
    done
}

await_writes() {
    local writer
    for writer in $writers; do
        wait "$writer" || fail "a write fails although a quorum works"
    done
    writers=
}
