#!/bin/sh
# The hold of a single `sync --delete` without options: its remedies, and the ordinary uses that it must not hinder.
# test_sync_accidents.sh runs the same accidents under every mode.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"
export SHOAL_DATA="$work/1"

fill() { # PREFIX COUNT
    local i
    mkdir -p src
    for i in $(seq "$2"); do echo "$1 $i" >"src/$1$i"; done
}

begin() { # NAME COUNT
    folder=docs/$1/
    rm -rf src
    fill a "$2"
    must sync --delete src "$folder"
}

ends_with() { # STATUS FILES WHAT [OPTION...]
    local wanted="$1" files="$2" what="$3"
    shift 3
    run "$SHOAL" sync --delete "$@" src "$folder"
    [ "$status" -eq "$wanted" ] || fail "$what: status $status: $(cat stderr)"
    [ "$(shoal 1 ls -r "$folder" | grep -c '[0-9]$')" -eq "$files" ] || fail "$what: $folder lacks or keeps files"
    ok "$what"
}

found 1 --arcs 4

begin accident 23
rm src/a[4-9] src/a??
ends_with 1 23 'a source with 3 of 23 files deletes nothing'
said_once 'lacks 20 of the 23 files.*sync --update.*--allow-empty.*--no-hold' 'the hold' stderr
ends_with 1 23 'a dry run fails too' --dry-run
fill a 15
ends_with 1 23 'the hold lasts while some files return'
must sync --update --back src "$folder"
ends_with 0 23 'the first remedy brings the files back'
rm src/a[4-9] src/a??
ends_with 1 23 'a second loss is held'
ends_with 0 3 'the second remedy deletes the files' --allow-empty
ends_with 0 3 'the next run succeeds'

begin waived 23
rm src/a[4-9] src/a??
ends_with 0 3 'the third remedy holds nothing' --no-hold

begin unknown 23
rm -r src/a[4-9] src/a?? "$XDG_STATE_HOME"
ends_with 1 23 'a first run holds'

begin undeleted 23
rm src/a[4-9] src/a??
must sync src "$folder"
ends_with 1 23 'a run without --delete does not excuse a loss'

begin tiny 3
rm src/a2 src/a3
ends_with 0 1 'a tiny tree may lose most files'
begin stray 3
rm src/*
fill b 1
ends_with 1 4 'but not all of them'

begin site 20
rm src/*
fill b 12
ends_with 0 12 'a smaller site with new names is deployed'
rm src/*
fill c 11
must sync src "$folder"
ends_with 0 11 'a deployment may upload first, and delete later'
rm src/*
ends_with 1 11 'a failed build deletes nothing'
rm -r src
ends_with 1 11 'nor does a missing one'
fill d 11
ends_with 0 11 'the next build is deployed'

begin disk 20
rm -r src
ends_with 1 20 'a missing source deletes nothing'
fill a 15
ends_with 1 20 'nor does one that is restored only in part'
fill a 20
ends_with 0 20 'the hold ends when all files are back'
rm src/a1
ends_with 0 19 'and deletions resume'
