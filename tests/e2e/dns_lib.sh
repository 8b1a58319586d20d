# Helpers for the tests of 'shoal dns'. Read this file after lib.sh.
# shellcheck shell=dash disable=SC2154 # lib.sh has the variables
command -v dig >/dev/null || skip 'dig is not installed; it is in the package bind9-dnsutils'

# start_dns NAME [OPTION...]: starts a gateway, and sets $port and $metrics. It ends as the nodes do.
start_dns() {
    local name=$1
    shift
    : >"$work/$name.out"
    "$SHOAL" dns --listen 127.0.0.1:0 --metrics-listen 127.0.0.1:0 "$@" >"$work/$name.out" 2>>"$work/$name.log" &
    echo $! >"$work/$name.pid"
    pids="$pids $!"
    wait_for 60 "the gateway $name is ready" ready_or_gone "$name"
    port=$(sed -n 's/^ready: DNS at .*:\([0-9]*\)$/\1/p' "$work/$name.out")
    metrics=$(sed -n 's/^metrics at //p' "$work/$name.out")
    [ -n "$port" ] || fail "the gateway $name has ended"
}

query() { # NAME TYPE [OPTION...]
    dig -r "@${server:-127.0.0.1}" -p "$port" "$@"
}

# answers TEXT NAME TYPE [OPTION...]: the sorted records, separated by commas, are this text.
answers() {
    local wanted=$1
    shift
    [ "$(query "$@" +short | sort | paste -s -d ,)" = "$wanted" ]
}

shows() { # PATTERN NAME TYPE [OPTION...]
    local pattern=$1
    shift
    query "$@" | grep -q -- "$pattern"
}

has_metric() { # LINE
    curl -fsS --noproxy '*' "$metrics" | grep -qx -- "$1"
}

register() { # N NAME ADDRESS [OPTION...]
    local node=$1
    shift
    "$SHOAL" service -d "$work/$node" --foreground register "$@" >>"$work/registrations.log" 2>&1 &
    pids="$pids $!"
}
