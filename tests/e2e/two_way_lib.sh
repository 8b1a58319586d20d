# Shared by the tests of sync --two-way. The directories "a" and "b" share $folder on node 1.
# shellcheck shell=dash source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"
folder=
umask 022

must() {
    shoal 1 "$@" >"$work/stdout" 2>"$work/stderr" || fail "$*: $(cat "$work/stderr")"
}

syncs() { # WHAT STATUS CONDITION DIRECTORY [OPTION...]
    local what="$1" status="$2" condition="$3" directory="$4" result=0
    shift 4
    shoal 1 sync --two-way --json "$@" "$directory" "$folder" >"$work/stdout" 2>"$work/stderr" || result=$?
    if [ "$result" -ne "$status" ] || ! jq -e "$condition" "$work/stdout" >/dev/null; then
        fail "$folder: $what: status $result: $(cat "$work/stdout" "$work/stderr")"
    fi
    ok "$folder: $what"
}

tree_of() {
    (cd "$1" && find . -mindepth 1 -name .shoal-sync -prune -o -type f -printf '%p %m %T@ %s\n' -o -printf '%p %m %l\n' | sort)
}

agree() { # WHAT
    for directory in a b a; do must sync --two-way "$directory" "$folder"; done
    diff -r --no-dereference -x .shoal-sync a b || fail "$folder: $1"
    [ "$(tree_of a)" = "$(tree_of b)" ] || fail "$folder: $1: $(tree_of a; tree_of b)"
    syncs "$1" 0 '.up_to_date' b --dry-run
}

holds() { # WHAT COMMAND...
    local what="$1"
    shift
    "$@" || fail "$folder: $what"
}

has_status() { # DIRECTORY CONDITION
    "$SHOAL" sync --status --json "$1" >"$work/status.json" 2>"$work/status.log" && jq -e "$2" "$work/status.json" >/dev/null
}

shows() { # WHAT DIRECTORY CONDITION
    has_status "$2" "$3" || fail "$1: $(cat "$work/status.json" "$work/status.log")"
    ok "$1"
}

has_machines() { # CONDITION
    shoal 1 sync --status --json >"$work/machines.json" && jq -e "$1" "$work/machines.json" >/dev/null
}

log_in_as() { # NAME [OPTION...]
    local name="$1"
    shift
    shoal 1 invite --client --name "$name" --prefix "$folder" "$@" | "$SHOAL" login --as "$name" >/dev/null 2>&1 || fail "no login $name"
}
