#!/bin/sh
# Nodes that `abandon` has given up run again. They acknowledge no write, both sides report it, and either history can continue.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/given_up_lib.sh"

server_and_laptop() {
    begin_pair --role part-time
    random_file "$work/large" 12000000
    expect 0 'a file system' shoal 1 bucket create tree layout=fs
    expect 0 'a snapshot' shoal 1 snapshot create tree kept
    expect 0 'an encrypted bucket' shoal 1 bucket create --encrypt private
    refused 1 'no other history' 'a whole swarm does not yield' shoal 1 yield
    stop_node 2
    for name in docs/large tree/large private/large; do
        put 1 "$work/large" "$name" >/dev/null || fail "cannot store $name"
    done
    expect 0 'a key' shoal 1 kv put house wifi server
    kill_nodes 1
    start 2
    give_up 2 1
    stores 2 laptop || fail 'the laptop stores nothing'

    start 1
    ! stores 1 never || fail 'the server acknowledges a write right after its start'
    await_reason 1 suspended "node 2 has given up this side.*shoal yield"
    await_reason 2 fork "node 1 has returned.*shoal yield"
    run shoal 1 status
    ! sed '1,/^\$ shoal status$/d; /^```$/,$d' "$e2e/../../cli/manual/rescue-majority.md" | grep -vxFf "$work/stdout" ||
        fail "the status differs from the manual: $(cat "$work/stdout")"
    for command in "put $work/large tree/new" "put $work/large private/new" 'rm docs/large' 'mv docs/large docs/moved' \
        'kv put house wifi never' 'bucket create other' 'bucket set docs size=1G' \
        'snapshot rm tree kept' 'snapshot create tree new' 'snapshot create tree shoal-backup-mine'; do
        # shellcheck disable=SC2086 # a list
        refused 5 'writes are suspended' "no ${command%% /*}" shoal 1 $command
    done
    refused 1 'still running' 'the server cannot give up the running laptop' shoal 1 abandon --yes 2
    refused 1 'still running' 'or remove it' shoal 1 remove 2
    refused 1 'both histories' 'or drain it' shoal 1 drain --no-wait 2
    stores 2 meanwhile || fail 'the laptop is suspended too'

    kill_nodes 1 2
    start 1
    await_reason 1 suspended 'start node 2'
    is_read_only 1
    must_be_same 1 docs/large "$work/large"
    [ "$(shoal 1 kv get house wifi)" = server ] || fail 'the key is unreadable'
    start 2

    expect 0 'the server yields' shoal 1 yield
    await_reason 2 yielded 'merge the files of node 1'
    refused 1 'already yielded' 'the laptop does not yield too' shoal 2 yield
    merge 1 2
    shoal 1 snapshot ls tree >"$work/snapshots"
    grep -q kept "$work/snapshots" || fail 'the snapshot is gone'
    ! grep shoal-backup "$work/snapshots" || fail 'the backup leaves its snapshot behind'
    for name in docs/large tree/large private/large; do
        must_be_same 2 "$name" "$work/large"
    done
    join_again 1 2
    has 1 laptop
}

two_of_three() {
    swarm 3 --arcs 4
    stop_node 3
    stores 1 majority || fail 'two nodes store nothing'
    kill_nodes 1 2
    start 3
    give_up 3 1 2
    stores 3 survivor || fail 'the survivor stores nothing'
    : >"$work/2.log"
    start 1
    start 2
    for n in 1 2; do
        await_reason "$n" suspended 'node 3 has given up this side.*shoal yield'
        is_read_only "$n"
        has "$n" majority
    done
    wait_for 30 'the log of a lasting absence' grep -q 'node 3 is unreachable' "$work/2.log"
    ! grep 'survives the loss' "$work/2.log" || fail 'a node that was given up promises tolerance'

    await_reason 3 fork 'nodes 1 and 2 have returned'
    expect 0 'the rescue was a mistake' shoal 3 yield
    is_read_only 3
    wait_for 60 'a write to the old history' stores 1 resumed
    await_reason 1 loss 'another history.*shoal lost --accept'
    await_reason 3 suspended "shoal yield --cancel' on node 3"
    expect 0 'the choice can be undone' shoal 3 yield --cancel
    await_reason 1 suspended 'node 3 has given up this side'
    expect 0 'and repeated' shoal 3 yield
    kill_nodes 3
    start 3
    is_read_only 3
    await_reason 1 yielded 'merge the files of node 3'
    stop_node 3
    cp -a --sparse=always "$work/3" "$work/ended"
    expect 5 'its files are reclaimed, but it is still a member' shoal 1 reclaim --yes --undecided "$work/3"
    has 1 survivor
    start 3
    merge 3 1
    join_again 3 1
    expect 0 'its old identity is removed' shoal 1 remove 3
    await_healthy 1 3
    expect 0 'its directory can then be erased' shoal 1 reclaim --yes --undecided "$work/ended"
    has 3 survivor
    has 3 majority
}

responds() { # STATUS PATH
    [ "$(curl -s --noproxy '*' -m 30 -o /dev/null -w '%{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 -u "$key" \
        -H x-amz-content-sha256:UNSIGNED-PAYLOAD "$(sed -n 's/^ready: .* //p' "$work/s3.out")$2")" = "$1" ]
}

revoked_meanwhile() {
    export XDG_CONFIG_HOME="$work/config"
    begin_pair --role part-time
    key=$(shoal 1 key new --json app | jq -r '.access_key + ":" + .secret_key')
    expect 0 'an S3 key' shoal 1 key allow app docs
    shoal 1 invite --client | "$SHOAL" login --as old >/dev/null || fail 'cannot log in'
    kill_nodes 1
    give_up 2 1
    stop_node 2

    start 1
    : >"$work/s3.out"
    "$SHOAL" s3 -d "$work/1" --listen 127.0.0.1:0 >>"$work/s3.out" 2>"$work/s3.log" &
    echo $! >"$work/s3.pid"
    pids="$pids $!"
    await s3
    wait_for 60 'a read before the two sides meet' responds 200 /docs/common
    start 2
    await_reason 1 suspended 'node 2 has given up this side'
    stop_node 2
    responds 503 /docs/common || fail 'the suspended side accepts an S3 key'
    wait_for 60 'an unhealthy gateway' responds 503 /_shoal/health
    refused 5 'two histories' "the dashboard's lookup of a key" shoal 1 kv get s3-system/config key/app
    refused 5 'two histories' 'or of a share link' shoal 1 kv get s3-system/web-shares any
    expect 5 'a login that the rescue has revoked' "$SHOAL" cat -s old docs/common

    start 2
    wait_for 60 'the choice of the old history' shoal 2 yield 2>/dev/null
    wait_for 60 'a read through S3' responds 200 /docs/common
    expect 0 'the login works again' "$SHOAL" cat -s old docs/common
    stop_node s3
}

laptop_given_up() {
    begin_pair
    kill_nodes 2
    give_up 1 2
    start 2
    await_reason 2 suspended 'node 1 has given up this side.*shoal yield'
    ! shoal 2 status | grep abandon || fail 'the laptop is advised to give up the server'
    refused 1 'still running' 'the laptop cannot give up the running server' shoal 2 abandon
    [ "$(shoal 2 cat --stale docs/common)" = common ] || fail 'no stale read'

    stop_node 1
    await_reason 2 suspended 'shoal abandon'
    give_up 2 1
    start 1
    await_reason 1 fork 'node 2 .*both sides accept writes'
    await_reason 2 fork 'node 1 .*both sides accept writes'
    stores 1 server || fail 'a node that is gone suspends the server'
    expect 0 'the server can silence a stolen laptop' shoal 1 abandon --yes 2
    ! has_reason 1 fork . || fail 'it is still reported'
    expect 0 'the laptop yields' shoal 2 yield
    is_read_only 2

    stop_node 2
    expect 0 'its directory can become a new swarm' shoal 3 rescue --from "$work/2" --yes
    start 3
    wait_for 60 'a write there' stores 3 anew
    has 3 common
}

removed_member() {
    swarm 3 --arcs 4
    stop_node 3
    expect 0 'a member is removed' shoal 1 remove --force 3
    await_healthy 1 2
    stop_node 2
    start 3
    await_reason 3 removed 'node 1 has reported that this node was removed'
    refused 1 'still running' 'one notice keeps it from giving up the others' shoal 3 abandon
    stop_node 1
    give_up 3 1 2
    start 1
    start 2
    await_reason 3 fork 'nodes 1 and 2'
    for n in 1 2; do
        stores "$n" healthy || fail "the removed member suspends node $n"
        await_reason "$n" fork 'node 3 .*both sides accept writes'
    done
    expect 0 'the removed member can be silenced' shoal 1 abandon --yes 3
    for n in 1 2; do
        wait_for 60 "the end of the report on node $n" is_settled "$n"
    done
}

# As many epochs pass as a rescue would skip.
removed_long_ago() {
    swarm 3 --arcs 4
    stop_node 3
    for n in $(seq 260); do
        shoal 1 set 2 "name=n$n" >/dev/null || fail 'cannot rename a node'
    done
    expect 0 'a member is removed' shoal 1 remove --force 3
    await_healthy 1 2
    stop_node 2
    start 3
    await_reason 3 removed 'node 1 has reported that this node was removed'
    start 2
    wait_for 60 'the exit of the removed node' gone "$(pid_of 3)"
}

cancel_after_removal() {
    begin_pair --role part-time
    kill_nodes 1
    give_up 2 1
    start 1
    await_reason 2 fork 'node 1 has returned'
    expect 0 'the laptop yields' shoal 2 yield
    await_reason 1 yielded 'node 2'
    expect 0 'the server removes it' shoal 1 remove 2
    stop_node 1
    stop_node 2
    start 2
    expect 0 'the laptop cancels while the server is away' shoal 2 yield --cancel
    start 1
    await_reason 1 fork 'node 2 .*both sides accept writes'
    await_reason 2 fork 'node 1 .*both sides accept writes'

    expect 0 'the laptop yields again' shoal 2 yield
    await_reason 1 yielded 'node 2'
    refused 1 "first run 'shoal yield' there" 'it cannot cancel beside the running server' shoal 2 yield --cancel
    is_read_only 2
    expect 0 'the server yields too' shoal 1 yield
    wait_for 60 'the cancellation' shoal 2 yield --cancel
    stores 2 laptop || fail 'the laptop stores nothing'
    is_read_only 1
}

yielded_node_stays() {
    begin_pair --role part-time
    kill_nodes 1
    give_up 2 1
    join 3 2
    await_healthy 3 2
    start 1
    wait_for 60 'the yield of one of two survivors' shoal 2 yield
    wait_for 60 'the suspension of the other' grep -q 'node 2 has yielded' "$work/3.log"
    for n in 2 3; do
        refused 1 'both histories' "node $n does not drain it" shoal "$n" drain --no-wait 2
        refused 1 'both histories' 'or remove it' shoal "$n" remove 2
        is_read_only "$n"
    done
    await_reason 1 yielded 'node 2'
    stop_node 1
    expect 0 'a stolen one is removed by force' shoal 3 remove --force 2
    wait_for 60 'a write without it' stores 3 forced
}

survivor_behind_nat() {
    begin_pair --role part-time --advertise none
    kill_nodes 1
    give_up 2 1
    start 1
    await_reason 1 suspended 'node 2 has given up this side'
    await_reason 2 fork 'node 1 has returned'
    expect 0 'the laptop yields' shoal 2 yield
    wait_for 60 'a write to the server' stores 1 resumed

    expect 0 'the laptop changes its mind' shoal 2 yield --cancel
    await_reason 1 suspended 'node 2 has given up this side'
    expect 0 'the server yields' shoal 1 yield
    stop_node 1
    expect 0 'and becomes a swarm of its own' shoal 1 rescue --alone --yes
    start 1
    wait_for 60 'a write to that swarm' stores 1 alone
}

play "${1:-server_and_laptop two_of_three laptop_given_up removed_member removed_long_ago cancel_after_removal
    revoked_meanwhile yielded_node_stays survivor_behind_nat}"
