#!/bin/sh
# etcd_kubernetes_move.sh [MEGABYTES]: a running Kubernetes control plane with so many Secrets (default 280) moves from a
# real etcd to the gateways, as the manual describes. Its controllers keep working through that, a lost node, disks that
# files have filled, and a restore of the space. Run it by hand, as root; it needs micromamba.
# shellcheck shell=dash
install_programs() {
    need_conda kubernetes-server=1.34.3
    need_conda etcd=3.4.16
}
# shellcheck source=/dev/null
(unset KEEP && . "$(dirname "$0")/lib.sh" && . "$e2e/etcd_lib.sh" && install_programs) || exit # while the network is reachable
# shellcheck source=tests/e2e/isolated.sh
. "$(dirname "$0")/isolated.sh"
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"
# shellcheck source=tests/e2e/etcd_kubernetes_lib.sh
. "$e2e/etcd_kubernetes_lib.sh"
# shellcheck source=tests/e2e/small_disks.sh
. "$e2e/small_disks.sh"
megabytes=${1:-280}
secrets=$((2 * megabytes))
inside='env' # The whole script has a network of its own, where the gateways get fixed ports.
endpoints=http://127.0.0.1:23791,http://127.0.0.1:23792,http://127.0.0.1:23793

at_end() {
    remove_disks
}

ctl() { # ENDPOINTS ARGUMENT...
    etcdctl --command-timeout 60s --endpoints "$@"
}

has_marker() { # VALUE
    [ "$(ctl "$endpoints" get '~copied' --print-value-only)" = "$1" ]
}

await_copy() { # VALUE
    ctl "$etcd_address" put '~copied' "$1" >/dev/null || fail 'the marker'
    wait_for 900 'the copy' has_marker "$1"
}

# The list comes from the API server's cache, which has read all Secrets.
has_all_secrets() {
    api "$objects/secrets" -H 'Accept: application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1' >"$work/list" &&
        [ "$(jq '.items | length' "$work/list")" -eq "$secrets" ] &&
        api "$objects/secrets/$(jq -r '.items[-1].metadata.name' "$work/list")" | jq -r .data.file | base64 -d |
        cmp -s - "$work/secret"
}

stop_api_server() {
    signal KILL "$api_server"
    wait "$api_server" 2>/dev/null
}

reconciles() { # PODS AFTER
    scale "$1"
    wait_for 180 "the Secrets after $2" has_all_secrets
    ok "the controllers work after $2"
}

# Small files are stored with their names, so they also use a part of the reserve that large ones leave.
fill_disks() {
    local n=0
    random_file "$work/file" 16000000
    while { echo $n && cat "$work/file"; } | put 1 - "filler/large/$n" >/dev/null 2>"$work/refusal"; do
        n=$((n + 1))
    done
    grep -q 'disk full' "$work/refusal" || fail "a large file: $(cat "$work/refusal")"
    small_files "$work/small" $((megabytes / 8 + 64))
    ! put 1 "$work/small" filler/small/ -r >/dev/null 2>"$work/refusal" || fail 'all small files fit'
    grep -q 'disk full' "$work/refusal" || fail "the small files: $(tail -n 1 "$work/refusal")"
}

install_programs
etcd_program=etcd start_etcd
# An etcd in use has had many more writes than it has keys.
http -Z -d '{"key": "YWdl"}' "http://$etcd_address/v3/kv/put?[1-10000]" >/dev/null 2>&1 || fail 'writes to etcd'
start_control_plane "http://$etcd_address"
random_file "$work/secret" 500000
echo "{\"metadata\": {\"generateName\": \"s\"}, \"data\": {\"file\": \"$(base64 -w 0 "$work/secret")\"}}" >"$work/body"
api "$objects/secrets?number=[1-$secrets]" -H 'Content-Type: application/json' --data-binary "@$work/body" >/dev/null ||
    fail 'the creation of the Secrets'
reconciles 2 "the creation of $secrets Secrets in etcd"

for n in 1 2 3; do make_disk $n $((3 * megabytes + 200)); done
swarm 3 --arcs 4
for n in 1 2 3; do start_gateway $n; done
background mirror etcdctl --endpoints "$etcd_address" make-mirror "$(address_of 1)"
mirror=$!
await_copy 1
scale 3
stop_api_server
await_copy 2
signal TERM "$mirror" "$etcd_pid"
for prefix in /registry/events/ /registry/masterleases/; do
    ctl "$endpoints" del --prefix $prefix >/dev/null || fail "the removal of $prefix"
done
start_api_server "$endpoints"
reconciles 5 'the move'

kill_nodes 1 g1
reconciles 1 'the loss of a node'
start 1
start_gateway 1
await_healthy 1 3

expect 0 'a backup of the space' shoal 1 backup --space etcd "$work/backup"
shoal 1 bucket create filler >/dev/null || fail 'a bucket'
fill_disks
reconciles 4 'files have filled the disks'
expect 0 'the removal of those files' shoal 1 rm --now -r filler/

stop_api_server
for n in 1 2 3; do stop_node g$n; done
wait_for 120 'a restore of the space' shoal 1 restore --space etcd --overwrite "$work/backup"
for n in 1 2 3; do start_gateway $n; done
start_api_server "$endpoints"
wait_for 180 'the pods of the backup' holds "$objects/pods" '.items | length == 1'
reconciles 6 'a restore'
for n in 1 2 3; do
    echo "gateway $n: $(grep VmHWM "/proc/$(pid_of g$n)/status")"
done
