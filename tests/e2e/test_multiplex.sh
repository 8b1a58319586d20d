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
