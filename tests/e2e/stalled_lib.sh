# The checks of a node that runs but does no work. Read lib.sh first.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work

has_state() { # MEMBER STATE
    [ "$(status_json 1 ".members[] | select(.node == $1) | .state")" = "$2" ]
}

# Polling as fast as wait_for does would load the swarm.
status_has() { # N PATTERN
    sleep 0.3
    shoal "$1" status >"$work/status" 2>&1
    tr '\n' ' ' <"$work/status" | tr -s ' ' | grep -qE -- "$2"
}

is_replaced() { # MEMBER
    sleep 0.3
    [ "$(status_json 1 ".arcs.healthy == .arcs.total and
        (.members[] | select(.node == $1) | .state == \"out\" and .replicas == 0)")" = true ]
}

store_file() { # NAME
    random_file "$work/$1" 8000000
    wait_for 120 "the put of $1" put 1 "$work/$1" "files/$1"
}

must_not_mislead() {
    ! grep -E 'start it|wait:|wait until|is running and reachable' "$work/status" || fail "the status gives useless advice"
}

# Leadership moves after the replicas, and the advice to wait for that is right.
has_settled_with() { # PATTERN
    status_has 1 "$1" && ! grep -q '^note: .* electing' "$work/status"
}

# must_be_replaced CAUSE RETURNS: node 4 goes out and stays out. It has returned so often before.
must_be_replaced() {
    wait_for 180 "the rebuild of node 4" is_replaced 4
    wait_for 60 "the cause in the status" has_settled_with "^ok.*node 4 $1"
    must_not_mislead
    [ "$(grep -c 'is back and receives' "$work/1.log")" -eq "$2" ] || fail "node 4 has returned without working"
}

must_return() {
    wait_for 180 "the return of node 4" has_state 4 up
    await_healthy 1 4
}
