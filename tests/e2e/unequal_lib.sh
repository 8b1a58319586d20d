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

# Stores files of 2 MiB under FOLDER, and keeps them in $work/FOLDER.
store_many() { # N FOLDER COUNT
    local i
    mkdir -p "$work/$2"
    for i in $(seq "$3"); do
        store "$1" "$2/$i" 2
    done
}

must_have_all() { # N FOLDER
    local file
    for file in "$work/$2"/*; do
        wait_for 60 "node $1 returns $2/${file##*/}" same "$1" "$2/${file##*/}" "$file"
    done
    ok "node $1 returns all files of $2"
}

# A node judges its limit every ten seconds.
must_keep() { # N WHAT FILTER
    ! until_true 12 shows "$1" "($3) | not" || {
        shoal "$1" status
        fail "$2"
    }
    ok "$2"
}

# Requests fail while node N restarts. $work/traffic keeps the acknowledged files.
send_traffic() { # N
    local count=0
    until [ -e "$work/traffic.end" ]; do
        count=$((count + 1))
        random_file "$work/next" 100000
        if put "$1" "$work/next" "traffic/$count"; then
            mv "$work/next" "$work/traffic/$count"
        fi
        if shoal "$1" get old/1 - >"$work/got"; then
            cmp "$work/got" "$work/old/1" || return 1
        fi
        sleep 0.5
    done
}

begin_traffic() { # N
    mkdir "$work/traffic"
    send_traffic "$1" >"$work/traffic.out" 2>&1 &
    traffic_pid=$!
    pids="$pids $traffic_pid"
}

end_traffic() {
    : >"$work/traffic.end"
    wait "$traffic_pid" || fail "a get has returned wrong data"
}
