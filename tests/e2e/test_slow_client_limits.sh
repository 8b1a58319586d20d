#!/bin/sh
# A node's memory and its other clients are safe from many, greedy and stalled connections.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"

# Each check gets a new process, because the allocator keeps memory that an earlier one has freed.
check() { # DESCRIPTION CHECK
    expect 0 "$1" /usr/bin/python3 "$e2e/multiplex.py" "$work/1" "$2"
    cat "$work/stdout"
    stop_node 1
    start 1
    await_healthy 1 3
}

# A node's buffers grow with its cores, and the memory bounds are those for two.
cores=$(/usr/bin/python3 -c 'import os; print(*sorted(os.sched_getaffinity(0))[:2], sep=",")')
expect 0 'the nodes get at most two cores' taskset -cp "$cores" $$

swarm 3
check '10,000 watches on one connection see every change' watches
check 'connections that read nothing delay nobody, and lose nothing' unread_responses
check 'a flood of uploads is refused' upload_flood
check '1,000 idle and 200 busy clients fit in 100 MB' crowd
kill_nodes 2 3
expect 0 'cancelled transactions count until they end' /usr/bin/python3 "$e2e/multiplex.py" "$work/1" cancelled_transactions
