# Nodes on small file systems of their own. Source it after isolated.sh and lib.sh.
# shellcheck shell=dash disable=SC2154
mib=1048576

at_end() {
    for mount in "$work"/disk*; do
        umount "$mount"
    done
}

disk() { # N MIB [MIB OF OTHER FILES]
    mkdir "$work/disk$1"
    mount -t tmpfs -o "size=$2m" tmpfs "$work/disk$1" || skip 'no file system can be mounted'
    mkdir "$work/disk$1/node"
    ln -s "disk$1/node" "$work/$1"
    [ $# -lt 3 ] || fallocate -l $(($3 * mib)) "$work/disk$1/other" || fail "cannot fill disk $1"
}

store() { # N NAME MIB
    random_file "$work/$2" $(($3 * mib))
    put "$1" "$work/$2" "$2" >/dev/null || fail "node $1 cannot store $2"
}

shows() { # N FILTER
    [ "$(status_json "$1" "$2")" = true ]
}

await_status() { # N WHAT FILTER
    until_true 180 shows "$1" ".arcs.healthy == .arcs.total and ($3)" || {
        shoal "$1" status
        fail "$2"
    }
    ok "$2"
}

# Runs the commands of the note 'layout', whose remedy must match the pattern.
follow_layout() { # N PATTERN
    local filter='.verdict.reasons[] | select(.name == "layout") | .remedy'
    await_status "$1" "the status advises $2" "any($filter; test(\"$2\"))"
    status_json "$1" "$filter" | grep -o "shoal set [^']*" >"$work/advice" || fail "the advice is gone"
    while read -r _ _ subject setting; do
        expect 0 "the advised $setting" shoal "$1" set "$subject" "$setting"
    done <"$work/advice"
}
