#!/bin/sh
# The power goes: not only the processes, but what they had written and not synced is gone, torn, or there in another
# order. A recorder below the node (powercut/) writes down what was there before each change, and takes it back as a seed
# draws. What a put had acknowledged is there afterwards, and every directory starts without a hand on it.
#
#   POWER_CUTS   how many cuts there are at least (default: one of each kind)
#   KINDS        which kinds, in this order, again and again
#   SEED         what is drawn: moments, and what each cut leaves (default 1)
#
#   founding     of a founding, and of the first start of what it made
#   all          of all nodes at once
#   one          of one node, while the others go on; so are all that follow but the second
#   twice        of all nodes, and again as they recover
#   join         of a guest that joins
#   growth       as the files of the state or of the chunks grow
#   snapshot     of a node that was away for long, as it takes in what it missed
#   turn         as the journal turns to its next file
#   holes        as the room of what was removed goes back to the file system
#   gathering    of a lone node, at each write with which it gathers the leaves of a full file of chunks
#   conversion   of all nodes, as they replace copies with shards, and again as they reverse that
. "$(dirname "$0")/lib.sh"

[ -z "${SANITIZE:-}" ] || { echo "skipped: a sanitizer wants to be loaded first"; exit 77; }
KINDS=${KINDS:-founding all one twice join growth snapshot turn holes gathering conversion}
POWER_CUTS=${POWER_CUTS:-1}
SEED=${SEED:-1}
echo "SEED=$SEED POWER_CUTS=$POWER_CUTS KINDS='$KINDS'"
. "$e2e/puts.sh"
patience=5 # nothing here is about how fast a node is
cuts=0 disks=0 seed=$((SEED * 100000)) drawn=0 snapshots=0

# draw BELOW: $drawn is a number from the seed.
draw() {
    seed=$((seed + 1))
    drawn=$(((seed * 1103515245 + 12345) % 2147483648))
    drawn=$(((drawn * 1103515245 + 12345) % 2147483648 / 65536 % $1))
}

# --- cutting --------------------------------------------------------------------------------------------------------

# The changes of node N's directory are recorded from here on, until cut N. [WHERE]: where the node kills itself.
record() { # N [WHERE]
    export LD_PRELOAD="$TOOLS/cut_record.so" CUT_ROOT="$work/$1" CUT_LOG="$work/$1.cut"
    unset CUT_KILL
    [ -z "${2:-}" ] || export CUT_KILL="$2"
}

record_no_more() {
    unset LD_PRELOAD CUT_ROOT CUT_LOG CUT_KILL
}

launch_recorded() { # N [WHERE [ARGUMENT...]]
    local node=$1 where=${2:-}
    shift
    [ $# -eq 0 ] || shift
    mkdir -p "$work/$node"
    record "$node" "$where"
    launch "$node" "$@"
    record_no_more
}

# cut N...: makes of the directories what the power leaves. The nodes have been killed. LIE: of files with this in their
# path every sync is forgotten.
cut() {
    local node
    for node; do
        seed=$((seed + 1))
        "$TOOLS/cut_crash" "$work/$node.cut" "$work/$node" $seed ${LIE:+"$LIE"} >"$work/cut.out" ||
            fail "node $node, seed $seed: the cut failed"
        disks=$((disks + 1))
    done
    cuts=$((cuts + 1))
}

kill_some() { # N...: those that have not killed themselves
    local node
    for node; do
        ! running "$(pid_of "$node")" || kill_nodes "$node"
    done
}

a_moment() {
    draw 60
    sleep "0.$(printf %02d "$drawn")"
}

# --- writers --------------------------------------------------------------------------------------------------------

begin_writers() { # ROUND N...
    local round=$1 n
    shift
    for n; do
        wait_for 60 "node $n stores files" put "$n" "$work/pool.small" default/small 2>/dev/null
    done
    rm -rf "$work/files"
    mkdir "$work/files"
    writers=
    for n; do
        write_through "$n" "$round" &
        writers="$writers $!"
        pids="$pids $!"
    done
    wait_for 30 "the first put of each writer" all_wrote "$round" "$@"
}

end_writers() {
    : >"$work/files/stop"
    # shellcheck disable=SC2086 # a list
    wait $writers
}

check_writers() { # ROUND N...: each through another node
    local round=$1 n
    shift
    await_healthy 1 3
    for n; do
        check_journal "$work/files/journal.$round.$n" $((n % 3 + 1))
    done
}

# --- all nodes ------------------------------------------------------------------------------------------------------

relaunch_all() {
    launch_recorded 1
    launch_recorded 2
    launch_recorded 3
    await 1 2 3
}

cut_all() { # ROUND
    begin_writers "$1" 1 2 3
    a_moment
    kill_nodes 1 2 3
    end_writers
    cut 1 2 3
    relaunch_all
    check_writers "$1" 1 2 3
}

# Every node dies once more within its first changes, or a moment later.
cut_twice() { # ROUND
    local node
    begin_writers "$1" 1 2 3
    a_moment
    kill_nodes 1 2 3
    end_writers
    cut 1 2 3
    for node in 1 2 3; do
        draw 25
        launch_recorded "$node" $((drawn + 1))
    done
    a_moment
    kill_some 1 2 3
    cut 1 2 3
    relaunch_all
    check_writers "$1" 1 2 3
}

# --- one node, while the others go on -------------------------------------------------------------------------------

pick_victim() {
    draw 3
    victim=$((drawn + 1))
    other=$((victim % 3 + 1))
    third=$((other % 3 + 1))
}

come_back() { # ROUND
    cut "$victim"
    wait_for 60 "the others go on" put "$other" "$work/pool.small" default/small 2>/dev/null
    launch_recorded "$victim"
    await "$victim"
    end_writers
    check_writers "$1" "$other" "$third"
}

cut_one() { # ROUND
    pick_victim
    begin_writers "$1" "$other" "$third"
    a_moment
    kill_nodes "$victim"
    come_back "$1"
}

# cut_at ROUND WHERE SIZE: the victim is started again to die there, while files of this size drive it.
cut_at() {
    local where=$2
    begin_writers "$1" "$other" "$third"
    launch_recorded "$victim" "$where"
    "$SHOAL" bench write -d "$work/$other" --size "$3" --keys 100000 --clients 8 --seconds 900 >"$work/bench.out" 2>&1 &
    bench=$!
    pids="$pids $bench"
    # A file grows when its free pages are used up, which are more with every round.
    wait_for 180 "node $victim dies at $where" gone "$(pid_of "$victim")"
    kill -TERM $bench 2>/dev/null
    wait $bench
    wait "$(pid_of "$victim")" 2>/dev/null
}

# Its process is killed, too, while the power stays: what it left unsynced the next one finds, and it is not durable for
# that.
cut_growth() { # ROUND
    local store=meta size=30KiB # which lie in the state themselves
    pick_victim
    kill_nodes "$victim"
    draw 2
    [ "$drawn" -eq 0 ] || store=chunks size=200KiB
    draw 12
    cut_at "$1" "+/$store/:$((drawn + 1))" $size
    come_back "$1"
}

# A file is made or used again, what is in LMDB becomes durable, a header is written. LMDB's file is synced once as it is
# opened, and touched by nothing else.
cut_turn() { # ROUND
    pick_victim
    kill_nodes "$victim"
    draw 5
    cut_at "$1" "log/data.mdb:$((drawn + 2))" 30KiB
    come_back "$1"
}

# A log is not kept for long for a node that is away. What shows that it died in the middle are rows that were staged.
cut_snapshot() { # ROUND
    pick_victim
    stop_node "$victim"
    "$SHOAL" bench write -d "$work/$other" --size 30KiB --keys 40 --clients 8 --seconds 3 >"$work/bench.out" 2>&1
    draw 100
    cut_at "$1" "meta/data.mdb:$((drawn + 10))" 30KiB
    rm -rf "$work/look"
    mkdir "$work/look"
    cp "$work/$victim/meta/data.mdb" "$work/look/"
    rows=$("$TOOLS/staged" "$work/look") || fail "the state cannot be looked at"
    [ "$rows" -eq 0 ] || snapshots=$((snapshots + 1))
    rm -rf "$work/look"
    come_back "$1"
}

# A large file is removed while the victim is away. It gives the room back when it comes, perhaps in one piece, while
# others write.
cut_holes() { # ROUND
    pick_victim
    if [ -e "$work/$victim/chunks/index" ]; then # a nearly empty file would be deleted instead
        random_file "$work/file" $((32 * 1048576))
        put "$other" "$work/file" "default/kept.$1" || fail "a file cannot be stored"
    fi
    random_file "$work/file" $((160 * 1048576))
    put "$other" "$work/file" default/file || fail "a large file cannot be stored"
    await_healthy 1 3
    kill_nodes "$victim"
    "$SHOAL" rm --now -d "$work/$third" default/file || fail "a file cannot be removed"
    begin_writers "$1" "$other" "$third"
    launch_recorded "$victim" "-/chunks/:1"
    wait_for 120 "node $victim dies as it gives room back" gone "$(pid_of "$victim")"
    wait "$(pid_of "$victim")" 2>/dev/null
    come_back "$1"
}

# --- gathering leaves -----------------------------------------------------------------------------------------------

# A short address space has small files of chunks, so the next write there replaces a larger target.
launch_short() { # [WHERE]
    local program=$SHOAL
    printf '#!/bin/sh\nulimit -v 1500000 && LD_PRELOAD="%s" exec "%s" "$@"\n' "$TOOLS/cut_record.so" "$program" >"$work/short"
    chmod +x "$work/short"
    SHOAL=$work/short
    launch_recorded 9 "${1:-}"
    SHOAL=$program
}

jumps_of() { # DIRECTORY
    "$TOOLS/leaves" "$1" | awk '{ print $2 }'
}

has_died_or_gathered() { # DIRECTORY
    gone "$(pid_of 9)" || [ "$(jumps_of "$1")" = 1 ]
}

# The node has no peers, which would repair a loss.
cut_gathering() {
    local change=0 full="$work/9/chunks/1" client
    forget_guest
    "$SHOAL" init -d "$work/9" --arcs 1 >/dev/null || fail "no swarm is founded"
    rm -rf "$work/tree"
    mkdir "$work/tree"
    head -c 49500000 /dev/urandom | split -b 33000 -a 3 - "$work/tree/"
    launch_short
    await 9
    while [ ! -e "$work/9/chunks/1" ]; do
        random_file "$work/file" 4000000
        put 9 "$work/file" first || fail "a file cannot be stored"
    done
    stop_node 9
    start 9
    shoal 9 put -r "$work/tree" tree/ >/dev/null || fail "a tree cannot be stored"
    stop_node 9
    rm -rf "$work/9.cut" "$work/9.cut.morgue"

    while [ "$(jumps_of "$full")" -gt 1 ]; do
        change=$((change + 1))
        [ $change -le 20 ] || fail "the leaves are never gathered: $("$TOOLS/leaves" "$full")"
        launch_short "chunks/1/data.mdb:$change"
        wait_for 60 "the node serves or dies" ready_or_gone 9
        if [ -e "$work/9/chunks/2" ]; then # a start makes that file the target
            "$SHOAL" scrub --now -d "$work/9" >/dev/null 2>&1 &
        else
            "$SHOAL" put -d "$work/9" "$work/pool.large" next >/dev/null 2>&1 &
        fi
        client=$!
        pids="$pids $client"
        wait_for 60 "the node dies, or gathers the leaves" has_died_or_gathered "$full"
        kill_some 9
        kill $client 2>/dev/null
        wait $client
        cut 9
    done
    [ $change -ge 3 ] || fail "only $change cuts have met the gathering"

    start 9
    rm -rf "$work/copy"
    shoal 9 get -r tree/ "$work/copy" >/dev/null && diff -r "$work/tree" "$work/copy" || fail "the tree has changed"
    ! grep 'is corrupt' "$work/9.log" || fail "a cut has left a corrupt file"
    kill_nodes 9
}

# --- erasure coding -------------------------------------------------------------------------------------------------

CONVERTED=40 # chunks

coded_chunks_are() { # COUNT
    [ "$(status_json 1 .coded.chunks)" = "$1" ] && says 1 0 '^ok'
}

one_has_died() {
    gone "$(pid_of 1)" || gone "$(pid_of 2)" || gone "$(pid_of 3)"
}

# Every node is set to die at one of its next writes of chunks, and the others lose their power with the first. The count
# starts when the swarm is healthy, because a node that starts also writes: it repairs and returns free pages.
cut_class_change() { # CLASS
    local node
    kill_nodes 1 2 3
    rm -f "$work/armed"
    export CUT_ARMED="$work/armed"
    for node in 1 2 3; do
        draw 60
        launch_recorded "$node" "/chunks/:$((drawn + 20))"
    done
    unset CUT_ARMED
    await 1 2 3
    await_healthy 1 3
    : >"$work/armed"
    shoal 1 bucket set cold "class=$1" >/dev/null 2>&1 || one_has_died || fail "the class cannot be set"
    wait_for 120 "a node dies while chunks become $1" one_has_died
    kill_some 1 2 3
    cut 1 2 3
    relaunch_all
    await_healthy 1 3
    must_be_same 1 cold/file "$work/file"
    # This saves the minute until the next pass.
    shoal 1 bucket set cold "class=$1" >/dev/null 2>&1 || fail "the class cannot be set again"
}

# Each pair of nodes must be able to rebuild the file.
read_without_each_node() {
    local node
    for node in 1 2 3; do
        kill_nodes "$node"
        must_be_same $((node % 3 + 1)) cold/file "$work/file"
        launch_recorded "$node"
        await "$node"
        await_healthy 1 3
    done
}

cut_conversion() {
    random_file "$work/file" $((CONVERTED * 1048576))
    put 1 "$work/file" cold/file || fail "a file cannot be stored"
    await_healthy 1 3
    cut_class_change coded
    wait_for 120 "the conversion continues" coded_chunks_are $CONVERTED
    read_without_each_node
    cut_class_change replicated
    wait_for 120 "the reversal continues" coded_chunks_are 0
    read_without_each_node
    shoal 1 rm --now cold/file || fail "a file cannot be removed"
}

# --- beginnings -----------------------------------------------------------------------------------------------------

# It keeps its port: a member is looked for where it was.
forget_guest() {
    rm -rf "$work/9" "$work/9.cut" "$work/9.cut.morgue" "$work/9.log"
    mkdir "$work/9"
}

# The founding dies at one of its 75 changes and syncs, and is repeated; what is there then is started, dies at one of
# the 32 up to where it serves, or soon after, and is started again.
cut_founding() {
    forget_guest
    draw 75
    local change=$((drawn + 1))
    record 9 "$change"
    "$SHOAL" init -d "$work/9" --arcs 16 >"$work/stdout" 2>"$work/stderr"
    record_no_more
    cut 9
    run "$SHOAL" init -d "$work/9" --arcs 16
    [ "$status" -eq 0 ] || grep -q 'holds a node already' "$work/stderr" || {
        cat "$work/stderr"
        fail "change $change of a founding: it cannot be repeated"
    }
    draw 40
    launch_recorded 9 $((drawn + 1))
    until_true 1 ready_or_gone 9
    kill_some 9
    cut 9
    launch 9
    await 9
    put 9 "$work/pool.small" first || fail "change $((drawn + 1)) of a first start: nothing can be stored afterwards"
    kill_nodes 9
}

# A guest dies at one of its 140 changes and syncs up to where it serves, and comes again with the same ticket; the swarm
# need not wait for it.
cut_join() {
    local ticket
    ticket=$("$SHOAL" invite -d "$work/1") || fail "no ticket"
    forget_guest
    draw 140
    put 1 "$work/pool.small" default/small || fail "nothing can be stored"
    launch_recorded 9 $((drawn + 1)) --join "$ticket"
    until_true 1 ready_or_gone 9
    kill_some 9
    cut 9
    launch_recorded 9 '' --join "$ticket"
    await 9
    must_be_same 9 default/small "$work/pool.small"
    "$SHOAL" drain -d "$work/9" >"$work/stdout" 2>"$work/stderr" # the node may end before it has answered
    wait_for 60 "the guest gone" gone "$(pid_of 9)"
    await_healthy 1 3
}

# --- would it notice? -----------------------------------------------------------------------------------------------

# A node that does not sync some of its files: after a cut it does not start, or says what it misses, or does not give
# what it had acknowledged.
forgets() { # FILES
    local i
    forget_guest
    found_recorded 9 --arcs 16
    for i in 1 2 3 4; do
        put 9 "$work/pool.large" "large/$i" && put 9 "$work/pool.small" "small/$i" || fail "nothing can be stored"
    done
    kill_nodes 9
    LIE=$1 cut 9
    launch 9
    until_true 60 ready_or_gone 9 && grep -q '^ready:' "$work/9.out" || return 0
    ! grep -q 'is corrupt at' "$work/9.log" || return 0
    for i in 1 2 3 4; do
        same 9 "large/$i" "$work/pool.large" && same 9 "small/$i" "$work/pool.small" || return 0
    done
    return 1
}

found_recorded() { # N [OPTION...]
    local node=$1
    shift
    record "$node"
    "$SHOAL" init -d "$work/$node" "$@" >/dev/null || fail "no swarm is founded"
    record_no_more
    launch_recorded "$node"
    await "$node"
}

must_notice() { # FILES WHAT
    local tries=1
    until forgets "$1"; do
        kill_nodes 9
        tries=$((tries + 1))
        [ $tries -le 20 ] || fail "$2 that is not synced loses nothing that anybody notices"
    done
    kill_some 9
    ok "$2 that is not synced is noticed, at cut $tries"
}

# --- all of it ------------------------------------------------------------------------------------------------------

random_file "$work/pool.small" 5000
random_file "$work/pool.large" 300000
must_notice /wal- "a journal"
must_notice chunks/data.mdb "a store of chunks"
cuts=0 disks=0

found_recorded 1 --arcs 64
for n in 2 3; do
    ticket=$("$SHOAL" invite -d "$work/1") || fail "no ticket"
    launch_recorded "$n" '' --join "$ticket"
    await "$n"
done
await_healthy 1 3

round=1
while [ "$round" -eq 1 ] || [ "$cuts" -lt "$POWER_CUTS" ]; do
    for kind in $KINDS; do
        "cut_$kind" "$round"
        ok "$round $kind: $cuts cuts, $disks disks: $stored stored and there, $doubtful in doubt and whole"
        round=$((round + 1))
    done
done
ok "$cuts cuts, $snapshots of them seen in the middle of a snapshot"
