#!/bin/sh
# Runs each row of the table at the top of rescue.md: brings the situation about, finds the row's message, runs the row's
# command, and reads a file. A row without a case here fails.
. "$(dirname "$0")/lib.sh"

prepare() { # NODES
    rm -rf "${work:?}"/[1-4] "$work"/[1-4].*
    swarm "$1" --arcs 4 --replicas "$1"
    put 1 "$work/kept" docs/kept >/dev/null || fail "cannot store"
    put 1 "$work/tiny" docs/tiny >/dev/null || fail "cannot store"
    put 1 "$work/large" docs/large >/dev/null || fail "cannot store"
}

stop_all() {
    local file
    for file in "$work"/*.pid; do
        gone "$(cat "$file")" || stop_node "$(basename "$file" .pid)"
    done
}

zero_page() { # FILE TREE KIND
    local offset
    offset=$(python3 "$e2e/lmdb_pages.py" "$1" | sed -n "s/^$2 $3 \([0-9]*\) .*/\1/p")
    dd if=/dev/zero of="$1" bs=4096 seek=$((${offset:?} / 4096)) count=1 conv=notrunc status=none
}

corrupt_text() { # FILE TEXT
    local offset
    wait_for 30 "$2 in $1" grep -qa "$2" "$1"
    grep -abo "$2" "$1" | while IFS=: read -r offset _; do
        printf X | dd of="$1" bs=1 seek="$offset" conv=notrunc status=none
    done
}

status_has_message() { # N
    shoal "$1" status >"$work/status.log" 2>&1
    grep -qF -- "$message" "$work/status.log"
}

await_message() { # N
    wait_for 60 "the message '$message'" status_has_message "$1"
}

# follow N [SED_SCRIPT]: runs the row's command on that node, and again with --yes if it asks for that.
follow() {
    local node="$1"
    # shellcheck disable=SC2046 # the words of the command
    set -- $(echo "${command#shoal }" | sed "${2:-}")
    run env SHOAL_DATA="$work/$node" "$SHOAL" "$@"
    if grep -q -- --yes "$work/stderr"; then
        run env SHOAL_DATA="$work/$node" "$SHOAL" "$@" --yes
    fi
    cat "$work/stdout" "$work/stderr" >"$work/command.log"
}

start_together() { # N...
    local node
    for node; do
        launch "$node"
    done
    await "$@"
}

combine() {
    stop_all
    mv "$work/1" "$work/1.old"
    follow 1 "s|NEW_DIR|$work/1|; s|OLD_DIR...|$work/1.old $work/2|"
    start 1
}

only_copy() {
    prepare 1
    stop_all
    zero_page "$work/1/meta/data.mdb" refs leaf
    refused 1 "$message" "the start" shoal 1 node --listen 127.0.0.1:0
    follow 1
    start 1
    wait_for 30 "the verdict ok" says 1 0 .
}

all_replicas() {
    local n
    prepare 3
    for n in 1 2 3; do
        wait_for 30 "node $n has the row" grep -qa tiny-needle "$work/$n/meta/data.mdb"
    done
    stop_all
    for n in 1 2 3; do
        corrupt_text "$work/$n/meta/data.mdb" tiny-needle
    done
    start_together 1 2 3
    await_message 1
    stop_all
    for n in 1 2 3; do
        follow "$n"
        grep -qx '  docs/tiny' "$work/stdout" || fail "the report of node $n does not name the file"
    done
    start_together 1 2 3
    wait_for 60 "the verdict ok" says 1 0 .
    expect 0 "the bucket can be listed" shoal 2 ls -r docs/
}

file_data() {
    prepare 1
    corrupt_text "$work/1/chunks/data.mdb" large-needle
    shoal 1 scrub --now >/dev/null
    await_message 1
    follow 1
    grep -q docs/large "$work/stdout" || fail "the file is not listed"
}

deleted() {
    prepare 1
    signal STOP "$(pid_of 1)"
    rm "$work/1/meta/data.mdb"
    echo other >"$work/1/meta/data.mdb" # The node cannot write this file back by itself.
    signal CONT "$(pid_of 1)"
    await_message 1
    follow 1 "s|\$| $work/2|"
    signal TERM "$(pid_of 1)"
    wait_for 30 "the node's exit" gone "$(pid_of 1)"
    rm -r "${work:?}/1"
    mv "$work/2" "$work/1"
    start 1
}

addresses() {
    prepare 2
    stop_all
    rm "$work"/*.port
    start_together 1 2
    await_message 1
    stop_node 1
    follow 1 "s/NODE=HOST:PORT/2=127.0.0.1:$(cat "$work/2.port")/"
    start 1
}

moved() {
    prepare 3
    stop_all
    cp -a "$work/2" "$work/copy"
    rm -r "${work:?}/2"
    mv "$work/copy" "$work/2"
    start_together 1 2
    await_message 2
    follow 2
}

is_out() { # N
    [ "$(status_json 1 ".members[$1 - 1].state == \"out\" and .arcs.healthy == .arcs.total")" = true ]
}

restart_beside_out() {
    local n
    prepare 3
    for n in 1 2; do
        stop_node "$n"
        start "$n" --out-after 5s
    done
    stop_node 3
    wait_for 90 "node 3 is out" is_out 3
    kill_nodes 1 2
    start_together 1 3
    await_message 1
    follow 1
}

stores_second() {
    put 1 "$work/tiny" docs/second >/dev/null 2>&1
}

two_histories() {
    prepare 3
    stop_node 3
    stop_node 1
    cp -a "$work/1" "$work/1.old"
    start 1
    put 1 "$work/kept" docs/later >/dev/null || fail "cannot store"
    kill_nodes 1 2
    rsync -a --inplace --delete --ignore-times "$work/1.old/" "$work/1/" # A snapshot keeps the inodes.
    start_together 1 3
    wait_for 60 "a put in the second history" stores_second
    start 2
    await_message 1
    stop_node 2
    expect 0 "the removal" shoal 1 remove 2
    follow 1 "s|\$| --undecided $work/2|"
    same 3 docs/later "$work/kept" || fail "the file of the first history is lost"
}

lost_nodes() {
    prepare 3
    kill_nodes 2 3
    await_message 1
    follow 1 's/$/ 2 3/'
}

returned_node() {
    prepare 2
    kill_nodes 2
    wait_for 60 "the rescue" shoal 1 abandon --yes 2
    start 2
    await_message 2
    follow 2
    [ "$status" -eq 0 ] || fail "the returned node does not yield"
}

several_directories() {
    prepare 4
    kill_nodes 3 4
    await_message 1
    combine
}

one_directory() {
    prepare 2
    kill_nodes 2
    await_message 1
    stop_all
    follow 1
    start 1
}

old_copies() {
    local n
    prepare 2
    for n in 1 2; do
        stop_node "$n"
        cp -a "$work/$n" "$work/$n.old"
        start "$n"
        put "$n" "$work/tiny" "docs/after$n" >/dev/null || fail "cannot store"
    done
    stop_all
    for n in 1 2; do
        rm -r "${work:?}/$n"
        mv "$work/$n.old" "$work/$n"
    done
    corrupt_text "$work/2/meta/data.mdb" tiny-needle # the newest copy could otherwise rebuild the older one
    start_together 1 2
    await_message 1
    combine
}

random_file "$work/kept" 100000
echo tiny-needle >"$work/tiny"
echo large-needle | cat - "$work/kept" >"$work/large"
# shellcheck disable=SC2016 # backquotes of Markdown
sed -n '/^## /q; s/^| `\([^`]*\)` |.*| `\([^`]*\)` |$/\1|\2/p' "$e2e/../../cli/manual/rescue.md" >"$work/rows"
[ "$(wc -l <"$work/rows")" -eq $(($(sed '/^## /q' "$e2e/../../cli/manual/rescue.md" | grep -c '^|') - 2)) ] ||
    fail "a row lacks its message or its command"
while IFS='|' read -r message command <&3; do
    case $message in
    'No other node'*) only_copy ;;
    'corrupt data'*) all_replicas ;;
    'shoal lost') file_data ;;
    'were deleted under its node') deleted ;;
    'reached no other node') addresses ;;
    'waits for confirmation') moved ;;
    'shoal abandon') lost_nodes ;;
    'a node that was out'*) restart_beside_out ;;
    'was rolled back'*) two_histories ;;
    'given up') returned_node ;;
    'permanently lost') several_directories ;;
    unavailable) one_directory ;;
    'old copies'*) old_copies ;;
    *) fail "no case for the row '$message'" ;;
    esac
    wait_for 60 "a read after '$command'" same 1 docs/kept "$work/kept"
    put 1 "$work/large" docs/new >/dev/null || fail "cannot store after '$command'"
    stop_all
    ok "$message: $command"
done 3<"$work/rows"
