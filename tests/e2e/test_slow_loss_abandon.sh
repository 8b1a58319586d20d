#!/bin/sh
# The only survivor has missed files. After `abandon`, their copies stay until the loss is accepted (I23).
# shellcheck source=tests/e2e/loss_lib.sh
. "$(dirname "$0")/loss_lib.sh"

is_rescued() {
    grep -q 'the rescue is complete' 1.log
}

swarm 3 --arcs 4
create_buckets
store early 6
for bucket in $BUCKETS; do # One shard of a coded chunk would not be enough.
    must shoal 1 rm --now "$bucket/early-large"
    rm "in/$bucket/early-large"
done
must shoal 1 kv put config key value
await_healthy 1 3

# The clients use node 2 meanwhile.
stop 1
mv 1 survivor
ln -s 2 1
store late 3
copy_all
kill_nodes 2 3
rm 1
mv survivor 1
launch 1

wait_for 90 'the dry run' eval 'shoal 1 abandon >report 2>&1; grep -q -e "--yes 2 3" report'
grep -q '^node 2 .*: would be given up as lost' report || fail "the dry run claims a change: $(cat report)"
for name in $BUCKETS config; do
    grep -qx "  $name" report || fail "the dry run does not name $name: $(cat report)"
done
expect 0 'the rescue' settled shoal 1 abandon --yes 2 3
wait_for 120 'its end' is_rescued
records 'event   abandon, .*' 'bucket  plain' 'bucket  coded' 'bucket  private' 'bucket  tree' 'space   config'
start_mirrors
check_holds 3
check_acceptance

join 4 1
join 5 1 --role part-time
await_healthy 1 3
kill_nodes 4 5
wait_for 90 'a remark on the laptop' eval 'shoal 1 abandon 2>&1 | grep -A 1 "^node 5 " | grep -q "may only be asleep"'
