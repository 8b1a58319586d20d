#!/bin/sh
# Many requests on one connection, frame by frame.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

check() { # DESCRIPTION CHECK
    expect 0 "$1" /usr/bin/python3 "$e2e/multiplex.py" "$work/1" "$2"
}

swarm 1
check 'requests interleave, wait for credit and can be cancelled' interleaving
check 'a frame that is out of place closes the connection' violations
check 'puts without a key keep their order, and outlive their client' plain_only
check 'shared memory is sealed, is used only where it is free, and is given back' shared_memory

restart_under() { # COMMAND-LINE
    stop_node 1
    printf '#!/bin/sh\nexec %s "%s" "$@"\n' "$1" "$SHOAL" >"$work/wrapped"
    chmod +x "$work/wrapped"
    local SHOAL="$work/wrapped"
    start 1
}

restart_under "'$TOOLS/without_syscalls'"
check 'a node that may not create shared memory uses the socket' no_shared_memory

unshare --mount true 2>/dev/null || exit 0
echo 2 >"$work/strict"
restart_under "unshare --mount sh -c 'mount --bind \"\$0\" /proc/sys/vm/overcommit_memory && exec \"\$@\"' '$work/strict'"
check 'a node uses the socket if the kernel may refuse a page of shared memory' no_shared_memory
