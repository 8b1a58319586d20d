#!/bin/sh
# The swarm of every release, killed under load, upgrades with only this program: while a node is off, and although the
# first start is killed. test_compat_data.sh starts all three nodes. tests/sample.sh selects the cases, unless the arguments
# give one, as in "without_node 0.8.0 2" or "killed_start 0.8.0 13".
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
. "$e2e/../compat/lib.sh"

# A node kills itself before this change of its directory. The upgrade is complete after 100 to 200 changes.
KILL_POINTS='3 15 30 45 60 75 90 105 120 140 160 180'

is_whole() { # N
    contents "$1" | diff -u "$fixture.contents" - || fail "$what: node $1 serves other data than was stored"
    [ ! -f "$fixture.records" ] || records "$1" | diff -u "$fixture.records" - || fail "$what: the records differ"
    [ "$(status_json "$1" '[.damage[].found] | add')" = 0 ] || fail "$what: node $1 reports corruption"
}

store() { # N NAME
    random_file "$work/$2" 100000
    put "$1" "$work/$2" "new/$2" >/dev/null || fail "$what: node $1 stores nothing"
}

# An unpacked directory is a copy, so its node waits for all members unless an operator vouches for it.
without_node() { # N
    local node absent="$1" first=$(($1 % 3 + 1)) second=$((($1 + 1) % 3 + 1))
    launch_unpacked $first $second
    await $first $second
    for node in $first $second; do
        wait_for 60 "$what: the confirmation of node $node" shoal "$node" vouch >"$work/vouch.log" 2>&1
    done
    await_protocol "$previous_protocol" $first $second
    is_whole $first
    store $second meanwhile

    launch_unpacked "$absent"
    await "$absent"
    await_protocol "$newest_protocol" 1 2 3
    await_healthy "$absent" 3
    kill_nodes $first
    is_whole "$absent"
    must_be_same "$absent" new/meanwhile "$work/meanwhile"
    store "$absent" afterwards
    must_be_same $second new/afterwards "$work/afterwards"
}

one_is_gone_or_all_are_upgraded() {
    local node
    for node in $nodes; do
        running "$(pid_of "$node")" || return 0
    done
    upgrade_shows 1 ".active == $newest_protocol"
}

killed_start() { # POINT
    local node
    for node in $nodes; do
        rm -rf "$work/$node.cut"*
        CUT_ROOT=$work/$node CUT_LOG=$work/$node.cut CUT_KILL=$1 SHOAL=$work/recorded launch_unpacked "$node"
    done
    wait_for 120 "$what: the kill" one_is_gone_or_all_are_upgraded
    kill_nodes 1 2 3

    start_unpacked
    await_protocol "$newest_protocol" 1 2 3
    is_whole $(($1 % 3 + 1))
    store 1 afterwards
    must_be_same 2 new/afterwards "$work/afterwards"
}

play() { # FUNCTION RELEASE ARGUMENT
    what=$* fixture=$compat/$2/killed
    unpack "$fixture.tar.xz"
    "$1" "$3"
    ends_well || fail "$what does not end well"
    ok "$what"
}

play_sample() { # COUNT FUNCTION ARGUMENTS
    local path argument choice
    for path in "$compat"/*/killed.tar.xz; do
        for argument in $3; do
            echo "$(basename "${path%/*}"):$argument"
        done
    done | sh "$e2e/../sample.sh" pick "$1" "$2" >"$work/cases"
    # shellcheck disable=SC2013 # one word a line
    for choice in $(cat "$work/cases"); do
        play "$2" "${choice%:*}" "${choice#*:}"
    done
}

printf '#!/bin/sh\nLD_PRELOAD="%s" exec "%s" "$@"\n' "$TOOLS/cut_record.so" "$SHOAL" >"$work/recorded"
chmod +x "$work/recorded"
if [ $# -gt 0 ]; then
    play "$@"
    exit 0
fi
play_sample 2 without_node '1 2 3'
[ -z "${SANITIZE:-}" ] || skip 'a sanitizer must be loaded before any other library'
play_sample 3 killed_start "$KILL_POINTS"
