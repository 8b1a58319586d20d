#!/bin/sh
# A mirror that starts during a slow dump, and cannot find out whether the file is open.
# shellcheck shell=dash
# shellcheck source=tests/e2e/isolated.sh
. "$(dirname "$0")/isolated.sh"
# shellcheck source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"
# shellcheck source=tests/e2e/mounts_lib.sh
. "$e2e/mounts_lib.sh"

at_end() {
    unmount_all
}

# The files belong to another user. Descriptor 3 is the unfinished dump.
start_during_dump() { # NAME DIRECTORY CAPABILITIES
    mkdir -p "$2/site/deep"
    for name in dump idle recent grown edited site/deep/page; do cp complete "$2/$name"; done
    chown -R 12345 "$2"
    shoal 1 sync "$1" "$1/" >/dev/null || fail 'no first copy'
    exec 3>"$2/dump"
    echo partial >&3
    echo short | tee "$2/idle" "$2/recent" "$2/new" >>"$2/grown"
    touch -d '11 minutes ago' "$2/idle"
    wait_for 10 'the mount shows the changes' grep -qx short "$1/recent"
    background "$1" setpriv --bounding-set "$3" "$SHOAL" sync --watch -d 1 "$1" "$1/" 3>&-
    logs "$1" 'whole tree'
    expect 0 "$1: the complete copy stays" same 1 "$1/dump" complete
    for name in idle new grown; do arrives "$1/$name"; done
}

arrives() { # PATH
    wait_for 90 "a copy of $1" same 1 "$1" "$1"
}

copies_closed_files() { # NAME
    echo short >"$1/edited"
    arrives "$1/edited"
    logs "$1" "recent has shrunk and may still be open.*'touch'"
    touch "$1/recent"
    arrives "$1/recent"
    must_be_same 1 "$1/dump" complete
}

found 1 --arcs 4
umask 022
random_file complete 300000

start_during_dump foreign foreign -all
copies_closed_files foreign
mkdir -p next/deep
echo short >next/deep/page
chown -R 12345 next
mv foreign/site previous
mv next foreign/site
arrives foreign/site/deep/page
expect 0 'a renamed directory releases only its own files' same 1 foreign/dump complete
exec 3>&-
arrives foreign/dump
stop foreign

capability=$(sed -n 's/^AmbientCapabilities=CAP_//p' "$e2e/../../cli/packaging/shoal-mirror@.service" | tr '[:upper:]' '[:lower:]')
start_during_dump service service "-all,+$capability"
logs service 'dump has shrunk and is still open'
arrives service/recent
stop service

mkdir branch
mount_mergerfs union "$work/branch" off,cache.attr=0,cache.entry=0 3>&- || skip 'no mergerfs; the other checks have passed'
start_during_dump union branch +all
copies_closed_files union
stop union
