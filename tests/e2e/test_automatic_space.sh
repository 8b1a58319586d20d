#!/bin/sh
# Automatic versions give way to a put, and those of a chosen retention do not.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

swarm 3 --arcs 16 --capacity 128MiB
cd "$work" || exit 1
for n in 1 2 3; do
    random_file "large-$n" $((70 * 1048576))
done

expect 0 "the first file fits" put 1 large-1 docs/first
expect 0 "it is removed" shoal 1 rm docs/first
expect 0 "it can be restored" shoal 1 undo docs/first
expect 0 "it is removed again" shoal 1 rm docs/first
expect 0 "the next put takes its space at the first attempt" put 2 large-2 docs/second
must_be_same 3 docs/second large-2
await_healthy 1 3

expect 0 "a retention is chosen" shoal 1 bucket set docs keep=1d
expect 0 "the file is removed" shoal 1 rm docs/second
run put 2 large-3 docs/third
[ "$status" -ne 0 ] || fail "a put has taken the space of a chosen retention"
expect 0 "a chosen retention does not give way" shoal 1 undo docs/second
must_be_same 3 docs/second large-2
