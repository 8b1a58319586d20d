#!/bin/sh
# Disks that go away under running nodes: the one with the chunks hangs, directories are deleted. It is said in the log and
# in status, and the others go on.
. "$(dirname "$0")/lib.sh"

preload=$TOOLS/libhang_disk.so
[ -f "$preload" ] || {
    echo "skip: $preload is not built"
    exit 77
}
export HANG_DISK="$work/hang"

disk_of() { # N MEMBER: what node N says of a member's disk
    status_json "$1" ".members[] | select(.node == $2) | .disk"
}

disk_is() { # N MEMBER STATE
    [ "$(disk_of "$1" "$2")" = "$3" ]
}

# Each leader counts its own arcs and reports them in its next ping, so this follows the disk's state with a delay.
no_arc_is_healthy() { # N
    [ "$(status_json "$1" .arcs.healthy)" = 0 ]
}

said() { # N PHRASE
    grep -qF -- "$2" "$work/$1.log"
}

random_file "$work/large" 3000000
random_file "$work/small" 4600
if [ -n "${SANITIZE:-}" ]; then # its own library wants to be the first
    echo "skip: a library cannot be loaded in front of a sanitizer's"
    exit 77
fi
export LD_PRELOAD="$preload"
found 1 --arcs 16
join 2 1
join 3 1
unset LD_PRELOAD
await_healthy 1 3
put 1 "$work/large" large || fail "cannot store"
await_healthy 1 3

# --- chunks whose disk hangs ----------------------------------------------------------------------------------------

three=$(member_number 3)
echo "$work/3/chunks/" >"$HANG_DISK"
put 3 "$work/large" more || fail "a put through a node fails when its chunks hang"
must_be_same 3 large "$work/large"
ok "files come and go through a node whose chunks hang"
wait_for 40 "hung chunks in the status of another node" disk_is 1 "$three" hung
wait_for 20 "hung chunks in the log" said 3 'the disk under chunks/ hangs'
must_be_same 3 more "$work/large"
must_be_same 1 more "$work/large"
wait_for 20 "no healthy arc while a disk hangs" no_arc_is_healthy 1
ok "it is said: $(sed -n 's/.*Z \(the disk under.*\)/\1/p' "$work/3.log" | head -n 1)"
rm "$HANG_DISK"
await_healthy 1 3
wait_for 20 "a disk that works again in the log" said 3 'the disk under chunks/ works again'
ok "it works again, and what was missed is there"

# --- deleted under a running node -----------------------------------------------------------------------------------

rm -r "$work/3/chunks"
wait_for 20 "deleted chunks in the status of another node" disk_is 1 "$three" lost
wait_for 20 "deleted chunks in the log" said 3 'chunks/ was deleted or replaced'
put 3 "$work/large" again || fail "a put through a node fails when its chunks are deleted"
must_be_same 3 again "$work/large"
stop_node 3
start 3
await_healthy 1 3
for name in large more again; do must_be_same 3 "$name" "$work/large"; done
ok "chunks that were deleted are said to be, and fetched after a restart"

rm -r "$work/3/log"
wait_for 20 "a deleted journal in the log" said 3 'log/ was deleted or replaced'
wait_for 20 "a deleted journal in the node's own status" disk_is 3 "$three" lost
put 1 "$work/small" small || fail "the others do not go on"
must_be_same 2 small "$work/small"
ok "a node without its journal says so, and the others go on"
kill_nodes 3

# --- the only one ---------------------------------------------------------------------------------------------------

kill_nodes 1 2
found 4 --arcs 4
put 4 "$work/large" large || fail "cannot store on a single node"
rm -r "$work/4/meta"
wait_for 20 "a deleted state in the log" said 4 'meta/ was deleted or replaced'
must_be_same 4 large "$work/large"
refused 1 '' "nothing is taken that would be lost" put 4 "$work/small" small
kill_nodes 4
ok "what the only node still has open can be read"
