#!/bin/sh
# Coded files fill the smallest of three disks. The operator chooses two copies, and the change ends.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2154
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/unequal_lib.sh"

disk 1 136
disk 2 136
disk 3 64
swarm 3 --arcs 32
expect 0 "a coded bucket" shoal 1 bucket create old class=coded after=0
store_many 1 old 41
expect 0 "two copies" shoal 1 set swarm replicas=2
await_status 1 "all arcs have two copies" '[.members[].replicas] | add == 66'
must_have_all 3 old
