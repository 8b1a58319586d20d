# Shared by the tests of nodes that return after `abandon`. Source it after lib.sh.
# shellcheck shell=dash disable=SC2154
export SHOAL_BUCKET_KEYS="$work/keys"

stores() { # N WORD
    echo "$2" | put "$1" - "docs/$2" >/dev/null 2>"$work/stores.err"
}

has() { # N WORD
    [ "$(shoal "$1" cat "docs/$2")" = "$2" ] || fail "node $1 lacks docs/$2"
}

is_read_only() { # N
    ! stores "$1" never || fail "node $1 acknowledges a write"
    grep -q 'writes are suspended' "$work/stores.err" || fail "node $1 gives another reason: $(cat "$work/stores.err")"
}

has_reason() { # N NAME PATTERN
    status_json "$1" ".verdict.reasons[] | select(.name == \"$2\") | .what + \"; \" + .remedy" | grep -E -- "$3" >"$work/reason"
}

await_reason() { # N NAME PATTERN
    until_true 60 has_reason "$@" || fail "node $1 does not report $2: $(shoal "$1" status)"
    ok "node $1: $(cat "$work/reason")"
}

is_settled() { # N
    [ "$(status_json "$1" '.arcs.leaderless == 0 and all(.verdict.reasons[]; .name | IN("rescue", "suspended", "fork", "yielded") | not)')" = true ]
}

begin_pair() { # OPTION... of node 2
    found 1 --arcs 4
    stores 1 common || fail 'cannot store'
    join 2 1 "$@"
    await_healthy 1 2
    await_healthy 2 2
}

give_up() { # N LOST...
    local node=$1
    shift
    until_true 60 shoal "$node" abandon --yes "$@" >"$work/report" 2>&1 || fail "no rescue: $(tail -n 1 "$work/report")"
    wait_for 60 'the end of the rescue' is_settled "$node"
}

merge() { # FROM INTO
    expect 0 'the suspended side is backed up' shoal "$1" backup "$work/backup"
    expect 0 'and merged into the other' shoal "$2" restore --merge "$work/backup"
}

join_again() { # N VIA
    stop_node "$1"
    rm -r "${work:?}/$1"
    join "$1" "$2"
    wait_for 60 'the end of the report' is_settled "$2"
}

play() { # CASES: each is a function, which begins without nodes
    local name
    for name in $1; do
        echo "--- $name"
        "$name"
        ends_well || fail "$name does not end well"
        rm -rf "${work:?}"/[1-9]* "$work/backup"
    done
}
