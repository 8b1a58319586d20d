#!/bin/sh
# One table of accidents under every mode of copying a tree. cli/tree/README.md explains where the modes differ.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"
export SHOAL_DATA="$work/1"

# Each accident happens in the directory "src", which has the photos 1 to 6, and two thumbnails for each.
one_is_deleted() {
    rm src/1
}

most_are_lost() {
    rm src/[1-5]
}

half_are_lost() {
    echo 'photo 7' >src/7
    echo 'photo 8' >src/8
    copy || fail "$mode: the run with eight photos"
    rm src/[1-4]
}

all_are_replaced() {
    rm src/[1-6]
    for i in 1 2 3 4 5 6; do echo "build $i" >"src/b$i"; done
}

all_are_lost() {
    rm -r src/*
}

most_move() {
    mkdir src/new
    mv src/[1-5] src/new
}

edit_keeps_time() {
    touch -r src/1 reference
    echo 'other 1' >src/1
    touch -r reference src/1
}

exclusion_ends() {
    copy --exclude /1 || fail "$mode: the excluding run"
    rm src/1
}

# The modes with a stored source get it from "src" first. A mirror is stopped after its first pass.
copy() { # [OPTION...]
    case $mode in get | back | folders) must sync --checksum --delete --allow-empty src "from/$case/" ;; esac
    case $mode in
    get) shoal 1 get -r "$@" "from/$case/" dst ;;
    sync) shoal 1 sync --delete "$@" src "to/$case/" ;;
    hold) shoal 1 sync --delete --hold "$@" src "to/$case/" ;;
    homeless) env -u HOME -u XDG_STATE_HOME "$SHOAL" sync --delete "$@" src "to/$case/" ;;
    back) shoal 1 sync --delete "$@" --back dst "from/$case/" ;;
    folders) shoal 1 sync --delete "$@" --folders "from/$case/" "to/$case/" ;;
    two-way) shoal 1 sync --two-way "$@" src "to/$case/" ;;
    watch) mirror mirror "$@" src "to/$case/" && stop mirror ;;
    esac >copy.log 2>&1
}

target_has() { # PHOTOS
    local found
    case $mode in
    get | back) found=$(cd dst && find . -type f -printf '%P\n') ;;
    *) found=$(shoal 1 ls -r --json "to/$case/" | jq -r '.[].name' | cut -d/ -f3-) ;;
    esac
    [ "$(echo "$found" | grep '[0-9]$' | sort | xargs)" = "$1" ]
}

has_edit() {
    case $mode in
    get | back) grep -q other dst/1 ;;
    *) shoal 1 cat "to/$case/1" | grep -q other ;;
    esac
}

# The expected status is 1 for a hold or a refusal.
meets() { # ACCIDENT STATUS PHOTOS MODE...
    local accident="$1" expected="$2" photos="$3" result
    shift 3
    for mode; do
        case=$accident-$mode result=0
        rm -rf src dst
        mkdir -p src/@eaDir
        for i in 1 2 3 4 5 6; do echo "photo $i" | tee "src/@eaDir/$i.small" "src/@eaDir/$i.large" >"src/$i"; done
        sed -i 's/^/thumbnail of /' src/@eaDir/*
        copy || fail "$case: the first copy: $(cat copy.log)"
        "$accident"
        if [ "$mode" = watch ]; then
            mirror mirror src "to/$case/"
            [ "$expected" -eq 0 ] || logs mirror 'held back\|has no files'
            wait_for 90 "the result of $case" target_has "$photos"
            stop mirror
        else
            copy || result=$?
            [ "$result" -eq "$expected" ] || fail "$case: status $result: $(cat copy.log)"
            target_has "$photos" || fail "$case: the target has other photos than $photos"
        fi
        [ "$accident" != edit_keeps_time ] || has_edit || fail "$case: the edit is missing"
    done
    ok "$accident: $*"
}

found 1 --arcs 4
all='1 2 3 4 5 6'
meets one_is_deleted 0 '2 3 4 5 6' sync back folders watch two-way
meets one_is_deleted 0 "$all" get
meets half_are_lost 1 "$all 7 8" sync hold homeless back folders watch
meets all_are_replaced 0 'b1 b2 b3 b4 b5 b6' sync homeless back folders
meets all_are_replaced 1 "$all b1 b2 b3 b4 b5 b6" hold watch
meets most_are_lost 1 "$all" sync hold homeless back folders watch two-way
meets most_are_lost 0 "$all" get
meets all_are_lost 1 "$all" sync hold homeless back folders watch two-way
meets all_are_lost 0 "$all" get
meets most_move 0 '6 new/1 new/2 new/3 new/4 new/5' sync back folders watch two-way
meets most_move 0 "$all new/1 new/2 new/3 new/4 new/5" get
meets edit_keeps_time 0 "$all" get sync back folders watch two-way
meets exclusion_ends 0 '2 3 4 5 6' sync back folders watch
meets exclusion_ends 0 "$all" get two-way
