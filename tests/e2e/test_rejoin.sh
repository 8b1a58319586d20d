#!/bin/sh
# Node 3 is stopped while all members that it knows are replaced. It verifies the new member table without an operator,
# keeps its data, and votes again. test_slow_rejoin.sh covers the cases that need --peer or --join.
. "$(dirname "$0")/lib.sh"
. "$e2e/rejoin.sh"

strand
start 3
is_back 'verified the signatures of the member table'
