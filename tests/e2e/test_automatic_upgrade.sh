#!/bin/sh
# The buckets and the backup of a release without the automatic retention get it without a conversion.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"

need_previous
cd "$work" || exit 1

write() { # N TEXT NAME...
    local node=$1 text=$2 name
    shift 2
    for name; do
        echo "$text" | put "$node" - "$name" 2>/dev/null || fail "cannot store $name"
    done
}

has() { # WHAT N NAME CONTENTS: of all versions, newest first
    local found
    found=$(shoal "$2" ls --versions --json "$3" | jq -r '.[].version' | while read -r version; do
        shoal "$2" get --version "$version" "$3" -
    done | xargs)
    [ "$found" = "$4" ] || fail "$1: $3 has '$found', not '$4'"
    ok "$1"
}

shows() { # WHAT N BUCKET FILTER
    shoal "$2" bucket stat --json "$3" | jq -e "$4" >/dev/null || fail "$1: $(shoal "$2" bucket stat --json "$3")"
    ok "$1"
}

spoil() { # N: a version that is replaced within a second may be skipped
    for text in bad worse; do
        sleep 1.1
        write "$1" "$text" plain/file chosen/file
    done
}

SHOAL=$old
found 1 --arcs 8 --capacity 500MiB
shoal 1 bucket create chosen versions=2 keep=1d || fail "cannot create a bucket"
write 1 first plain/file chosen/file plain/removed
write 1 good plain/file chosen/file
shoal 1 rm plain/removed || fail "cannot remove a file"
expect 0 "a backup of the previous release" shoal 1 backup saved

SHOAL=$new
shows "the new command shows the time that an old node keeps" 1 plain '.automatic and .keep_seconds == 3600'
restart_with "$new" 1 --capacity 500MiB
await_protocol "$newest_protocol" 1
shows "a bucket without settings is automatic" 1 plain '.automatic and .keep_seconds == 2592000'
shows "a chosen retention stays" 1 chosen '(.automatic | not) and .versions == 2 and .keep_seconds == 86400'
has "the promised version stays" 1 plain/file "good first"
spoil 1
has "two bad writes leave the good version, and the promised one" 1 plain/file "worse bad good first"
has "the chosen limit is obeyed" 1 chosen/file "worse bad good"
expect 0 "a removal from before the upgrade is undone" shoal 1 undo plain/removed

found 2 --arcs 8 --capacity 500MiB
expect 0 "the old backup is restored" shoal 2 restore saved
has "with its old version" 2 plain/file "good first"
shows "its bucket is automatic" 2 plain '.automatic and .keep_seconds == 2592000'
spoil 2
has "and keeps the good version" 2 plain/file "worse bad good first"
