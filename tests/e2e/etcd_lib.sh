# Runs the tests of tests/etcd against 'shoal etcd'. Source lib.sh first.
#
# Gateway N is known to lib.sh as the node gN.
# shellcheck shell=dash
# shellcheck disable=SC2154 # lib.sh sets $e2e and $work
seed=${SEED:-$(sh "$e2e/../sample.sh" number etcd)}
inside= # the command that enters the network namespace of the gateways and their clients

module_go() {
    CGO_ENABLED=0 go -C "$e2e/../etcd" "$@"
}

need_go() {
    module_go mod download >"$work/install" 2>&1 || skip "tests/etcd needs Go and its modules: $(tail -n 1 "$work/install")"
}

build_go_tests() {
    need_go
    module_go test -c -o "$work/etcd.test" || fail 'tests/etcd does not compile'
}

# build_go_tool NAME PACKAGE: builds one of the tools of go.mod as $work/NAME.
build_go_tool() {
    need_go
    module_go build -o "$work/$1" "$2" || fail "$2 does not compile"
}

go_tests() { # PATTERN [FLAG...]
    [ -n "$("$work/etcd.test" -test.list "$1")" ] || fail "no test matches $1"
    $inside "$work/etcd.test" -test.v -test.timeout 14m -seed "$seed" -test.run "$@" || fail "$1 with SEED=$seed"
    ok "$1"
}

address_of() { # N
    sed -n 's,^ready:.*http://,,p' "$work/g$1.out"
}

# start_gateway N: serves the space 'etcd' of node N, in a namespace on port 2379N.
start_gateway() {
    local address=127.0.0.1:0
    [ -z "$inside" ] || address=127.0.0.1:2379$1
    : >"$work/g$1.out"
    $inside "$SHOAL" etcd -d "$work/$1" --space etcd --listen "$address" </dev/null >>"$work/g$1.out" 2>>"$work/g$1.log" &
    echo $! >"$work/g$1.pid"
    pids="$pids $!"
    await "g$1"
}

# background NAME COMMAND...: starts a program beside the gateways, with its output in $work/NAME.log.
background() {
    local name=$1
    shift
    $inside "$@" </dev/null >>"$work/$name.log" 2>&1 &
    pids="$pids $!"
}

http() { # CURL-ARGUMENT...
    $inside curl --silent --fail --noproxy '*' --max-time 5 "$@"
}

# start_etcd: starts a real etcd, $etcd_program or else that of go.mod, at $etcd_address. The shell's process id makes that
# address unique.
start_etcd() {
    local host=127.$(($$ / 65536 + 1)).$(($$ / 256 % 256)).$(($$ % 256))
    etcd_address=$host:23790
    [ -n "${etcd_program:-}" ] || build_go_tool real-etcd go.etcd.io/etcd/server/v3
    background etcd "${etcd_program:-$work/real-etcd}" --data-dir "$work/etcd" --log-level error --unsafe-no-fsync \
        --listen-peer-urls "http://$host:23800" \
        --listen-client-urls "http://$etcd_address" --advertise-client-urls "http://$etcd_address"
    # shellcheck disable=SC2034 # for the test
    etcd_pid=$!
    wait_for 60 'a healthy etcd' http "http://$etcd_address/health" -o /dev/null
}
