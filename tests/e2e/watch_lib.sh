# Shared by the tests of sync --watch.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
export XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1

background() { # NAME COMMAND...
    local name="$1"
    shift
    : >"$name.log"
    "$@" >>"$name.log" 2>&1 &
    echo $! >"$name.pid"
    pids="$pids $!"
}

logs() { # NAME TEXT
    wait_for 90 "'$2' from $1" grep -q -- "$2" "$1.log"
}

mirror() { # NAME ARGUMENT...
    local name="$1"
    shift
    background "$name" "$SHOAL" sync --watch --delete "$@"
    logs "$name" 'whole tree'
}

stop() { # NAME...
    local name
    for name; do
        stop_node "$name"
        [ "$status" -eq 0 ] || fail "$name ends with status $status"
    done
}

describe() { # DIRECTORY
    find "$1" -mindepth 1 -printf '%P %y %m\n' 2>&1 | sort
}

are_equal() { # DIRECTORY DIRECTORY
    diff -rq --no-dereference "$1" "$2" >diff.log 2>&1 && [ "$(describe "$1")" = "$(describe "$2")" ]
}

converges() { # WHAT DIRECTORY DIRECTORY
    wait_for 120 "$1" are_equal "$2" "$3"
    ok "$1"
}

churn() { # DIRECTORY ROUND
    python3 -B "$e2e/churn.py" "$1" "${SEED:-1}$2" "${CHANGES:-100}" || fail 'churn.py'
}
