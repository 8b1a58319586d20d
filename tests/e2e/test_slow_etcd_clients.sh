#!/bin/sh
# Unchanged programs keep working through faults of the etcd gateways and their nodes: etcdctl with lock, elect and
# make-mirror, CoreDNS, and Traefik. It needs Go, dig and micromamba.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"
# shellcheck source=tests/e2e/etcd_faults.sh
. "$e2e/etcd_faults.sh"

ctl() { # ENDPOINTS ARGUMENT...
    $inside "$work/etcdctl" --command-timeout 30s --endpoints "$@"
}

store() { # ENDPOINTS KEY [VALUE]
    ctl "$1" put "$2" ${3+"$3"} >/dev/null || fail "a put of $2"
}

mirrored() { # PREFIX
    ctl "$endpoints" get --prefix "$1" >"$work/ours" && ctl "$etcd_address" get --prefix "$1" | cmp -s - "$work/ours"
}

take_turns() { # N: a holder creates a directory, which fails while another holder has it
    while [ -e "$work/locking" ]; do
        # shellcheck disable=SC2016 # expanded by the inner shell
        $inside timeout 60 "$work/etcdctl" --endpoints "$(address_of "$1")" lock --ttl 20 mutex -- sh -c \
            'mkdir "$0.held" || echo overlap >>"$0"; echo "$ETCD_LOCK_REV" >>"$0"; sleep 0.2; rmdir "$0.held"' "$work/turns" ||
            sleep 0.2
    done </dev/null >>"$work/lock.log" 2>&1
}

more_turns_than() {
    [ "$(wc -l <"$work/turns")" -gt "$1" ]
}

resolves() { # NAME ADDRESS
    [ "$($inside dig +short +tries=1 -p 5353 @127.0.0.1 "$1")" = "$2" ]
}

two_candidates() {
    [ "$(ctl "$endpoints" get --prefix election -w json | jq .count)" = 2 ]
}

command -v dig >/dev/null || skip 'dig is not installed'
need_namespaces
need_conda coredns=1.8.4
need_conda traefik=3.7.1
build_go_tool etcdctl go.etcd.io/etcd/etcdctl/v3
start_etcd
start_cluster

random_file "$work/large" 1048576
store "$etcd_address" in/large <"$work/large"
store "$etcd_address" in/deleted soon
background import "$work/etcdctl" --endpoints "$etcd_address" make-mirror --prefix in/ "$(address_of 1)"
import=$!
wait_for 60 'the copy of an etcd' mirrored in/
store "$etcd_address" in/later value
ctl "$etcd_address" del in/deleted >/dev/null
wait_for 60 'the copy of later changes' mirrored in/
signal TERM "$import"
ok 'make-mirror copies an etcd in, and follows its changes'

store "$endpoints" out/large <"$work/large"
background export "$work/etcdctl" --endpoints "$endpoints" make-mirror --prefix out/ "$etcd_address"
wait_for 60 'the copy into an etcd' mirrored out/

background first "$work/etcdctl" --endpoints "$endpoints" elect election first
first=$!
wait_for 60 'the election' grep -qsx first "$work/first.log"
background second "$work/etcdctl" --endpoints "$endpoints" elect election second
wait_for 60 'a second candidate' two_candidates

touch "$work/locking" "$work/turns"
lockers=
for n in 1 2 3; do
    take_turns $n &
    lockers="$lockers $!"
done
pids="$pids $lockers"

cat >"$work/Corefile" <<END
test:5353 {
    bind 127.0.0.1
    etcd {
        endpoint $(echo "$endpoints" | tr , ' ')
    }
}
END
background coredns coredns -conf "$work/Corefile"
store "$endpoints" traefik/http/routers/ping/service ping@internal
background traefik traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false --ping.manualRouting \
    --entryPoints.web.address=127.0.0.1:8080 --providers.etcd.endpoints="$gateways"

count=0
for kind in $faults; do
    fault "$kind"
    count=$((count + 1))
    store "$endpoints" "out/$kind" value
    store "$endpoints" /skydns/test/web "{\"host\": \"192.0.2.$count\"}"
    store "$endpoints" traefik/http/routers/ping/rule "Path(\`/$kind\`)"
    wait_for 60 'make-mirror' mirrored out/
    wait_for 60 "CoreDNS's new record" resolves web.test "192.0.2.$count"
    wait_for 60 "Traefik's new route" http -o /dev/null "http://127.0.0.1:8080/$kind"
    wait_for 90 'more holders of the lock' more_turns_than $(($(wc -l <"$work/turns") + 3))
done
ok 'make-mirror, CoreDNS and Traefik followed each change'

rm "$work/locking"
# shellcheck disable=SC2086 # a list
wait $lockers
! grep -q overlap "$work/turns" || fail 'the lock had two holders'
sort -cnu "$work/turns" || fail "the revisions of the lock's holders do not rise"
ok "the lock had $(wc -l <"$work/turns") holders, one at a time"

running "$first" || fail 'the elected candidate has lost its session'
! grep -qx second "$work/second.log" || fail 'both candidates were elected'
signal TERM "$first"
wait_for 60 'the election of the second candidate' grep -qx second "$work/second.log"
ok 'the elected candidate stayed, and the other followed when it resigned'
