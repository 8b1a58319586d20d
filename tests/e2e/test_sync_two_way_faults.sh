#!/bin/sh
# A two-way sync meets a stop, a half-saved file, a failing directory, a full bucket and a revoked login, in single runs
# and under a watcher.
# shellcheck shell=dash source=tests/e2e/two_way_lib.sh
. "$(dirname "$0")/two_way_lib.sh"

fill() { # DIRECTORY COUNT
    mkdir -p "$1"
    for i in $(seq "$2"); do echo "the text of $1/$i" >"$1/$i"; done
}

begin() { # BUCKET
    folder=$1/$mode/
    rm -rf a b
    fill a/kept 6
}

share() {
    for directory in a b; do must sync --two-way "$directory" "$folder"; done
}

is_missing() { # PATH
    ! shoal 1 stat "$folder$1" >/dev/null 2>&1
}

is_stored() { # PATH
    ! is_missing "$1"
}

# Root then gets no access to the directories of mode 0.
unprivileged() {
    [ "$(id -u)" -ne 0 ] || set -- setpriv --bounding-set -all "$@"
    exec "$@"
}

start_watcher() { # DIRECTORY
    if [ "$mode" = watcher ]; then
        background watcher unprivileged "$SHOAL" sync -d 1 --two-way --watch "$1" "$folder"
        logs watcher 'whole tree'
    fi
}

stop_watcher() {
    [ "$mode" = single ] || stop watcher
}

# The watcher, or else one run with that status, makes the command succeed.
leads_to() { # WHAT DIRECTORY STATUS COMMAND...
    local what="$mode: $1" directory="$2" wanted="$3" result=0
    shift 3
    if [ "$mode" = single ]; then
        (unprivileged "$SHOAL" sync -d 1 --two-way "$directory" "$folder") >stdout 2>stderr || result=$?
        [ "$result" -eq "$wanted" ] || fail "$what: status $result: $(cat stderr)"
        holds "$what" "$@"
    else
        wait_for 90 "$what" "$@"
    fi
    ok "$what"
}

is_downloading() {
    [ -n "$(find b/.shoal-sync/swap -name '.part-*' 2>/dev/null)" ]
}

# The limit keeps it from finishing.
start_slowly() { # LOGIN
    [ "$mode" = single ] || set -- "$@" --watch
    background slow "$SHOAL" sync --two-way --bwlimit 50KiB -s "$@" b "$folder"
    wait_for 90 "a download begins" is_downloading
}

kill_slow() {
    kill -KILL "$(cat slow.pid)"
    wait "$(cat slow.pid)" 2>/dev/null
}

new_photos() {
    mkdir -p a/photos
    for i in 1 2 3 4; do head -c 1200000 /dev/urandom >"a/photos/$i"; done
}

found 1 --arcs 4
for mode in single watcher; do
    begin stop
    new_photos
    share
    log_in_as "stopped-$mode"
    new_photos
    must sync --two-way a "$folder"
    start_slowly "stopped-$mode"
    kill_slow
    chmod -R u+w b
    rm a/photos/1
    must sync --two-way a "$folder"
    start_watcher b
    leads_to "new ctimes after a stop cause no conflict, and revive no file" b 0 diff -rq -x .shoal-sync a b >/dev/null
    stop_watcher
    syncs "the others get nothing" 0 '.fetched == 0 and .conflicts == []' a

    begin save
    cp a/kept/1 complete
    share
    exec 3>a/kept/1
    printf 'half' >&3
    rm a/kept/2
    start_watcher a 3>&-
    leads_to "other changes travel beside a half-saved file" a 1 is_missing kept/2
    expect 0 "its copy stays" same 1 "${folder}kept/1" complete
    shows "and the status has it" a '.store_files == 1'
    exec 3>&-
    leads_to "it travels as soon as it is closed" a 0 same 1 "${folder}kept/1" a/kept/1
    stop_watcher

    begin failure
    share
    start_watcher a
    mkdir -m 0 a/volume
    leads_to "an unreadable directory is a failure" a 1 has_status a '.problems.failure == 1'
    [ "$mode" = single ] || logs watcher 'whole tree.*incomplete'
    rm a/kept/1
    leads_to "it delays no later deletion" a 1 is_missing kept/1
    stop_watcher
    rmdir a/volume

    begin "full-$mode"
    fill a/zip 20
    share
    must bucket set "full-$mode" size=1
    rm -r a/zip
    start_watcher a
    syncs "a full bucket takes the deletions" 0 '.removed == 20' a --allow-empty
    holds "but not their confirmation" grep -q 'each sync tries again' stderr
    must bucket set "full-$mode" size=1GiB
    leads_to "the confirmation is retried" a 0 is_stored .shoal-sync/._confirmed-1
    stop_watcher
    syncs "and spares the others a hold" 0 '.trashed == 20' b

    begin status
    new_photos
    must sync --two-way a "$folder"
    log_in_as "ben-$mode"
    log_in_as "member-$mode"
    rows="map(select(.folder == \"$folder\" and .directory == \"b\"))"
    start_slowly "ben-$mode"
    [ "$mode" = single ] || wait_for 90 "a record" has_machines "$rows | length == 1"
    kill_slow
    holds "a machine that has never finished is ok" has_machines "$rows | all(.state != \"ok\" and .needs_attention)"
    shows "an unfinished first sync needs attention" b '.needs_attention'
    expect 0 "it finishes" "$SHOAL" sync -s "ben-$mode" --two-way b
    holds "and is not ok" has_machines "$rows | .[0].state == \"ok\""
    must client revoke "ben-$mode"
    "$SHOAL" sync -s "member-$mode" --status --json >machines.json
    holds "a member sees no revoked login" jq -e "$rows | .[0].problems.login == 1" machines.json >/dev/null
    wait_for 90 "the login is refused" eval "! '$SHOAL' sync --two-way b >/dev/null 2>&1"
    shows "a revoked login needs attention" b '.needs_attention'
done

log_in_as leaver
expect 0 "another machine" "$SHOAL" sync -s leaver --two-way c "$folder"
expect 0 "logs out" "$SHOAL" logout leaver
holds "the operator does not see that" has_machines 'any(.directory == "c" and .state == "the swarm refuses the login")'
expect 1 "no status has caused a refused request" grep 'client member.*permission denied' 1.log
