#!/bin/sh
# Kubernetes' API server and controller manager keep working through faults of the etcd gateways and their nodes, with a
# Secret of 1 MiB and with compactions. It needs micromamba.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"
# shellcheck source=tests/e2e/etcd_faults.sh
. "$e2e/etcd_faults.sh"
objects=api/v1/namespaces/shop

api() { # PATH [CURL-ARGUMENT...]
    local path="$1"
    shift
    http --max-time 30 --cacert "$work/certs/apiserver.crt" -H 'Authorization: Bearer test' "$@" "https://127.0.0.1:6443/$path"
}

holds() { # PATH FILTER
    [ "$(api "$1" | jq "$2")" = true ]
}

# apply PATH: creates or changes the object on standard input. A retry is harmless.
apply() {
    cat >"$work/object"
    wait_for 60 "a change of $1" api "$1?fieldManager=test" -o /dev/null -X PATCH \
        -H 'Content-Type: application/apply-patch+yaml' --data-binary "@$work/object"
}

scale() { # PODS
    apply apis/apps/v1/namespaces/shop/deployments/web <<END
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: $1, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: none}]}}}}
END
    wait_for 120 "$1 pods" holds "$objects/pods" ".items | length == $1"
}

change_secret() {
    random_file "$work/secret" 1048576
    apply "$objects/secrets/large" <<END
{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "large"}, "data": {"file": "$(base64 -w 0 "$work/secret")"}}
END
}

# A list is served from the API server's cache, which a watch fills.
secret_is_listed() {
    api "$objects/secrets" | jq -r '.items[0].data.file' | base64 -d | cmp -s - "$work/secret"
}

is_compacted() {
    http --no-fail -d '{"key": "AA==", "revision": 1}' "http://$(address_of 1)/v3/kv/range" | grep -q 'has been compacted'
}

start_api_server() {
    background apiserver kube-apiserver --etcd-servers "$endpoints" --etcd-compaction-interval 15s \
        --bind-address 127.0.0.1 --advertise-address 192.0.2.1 --service-cluster-ip-range 10.0.0.0/24 \
        --cert-dir "$work/certs" --token-auth-file "$work/tokens" --service-account-issuer test \
        --service-account-key-file "$work/key" --service-account-signing-key-file "$work/key"
    api_server=$!
    wait_for 180 'a ready API server' api readyz -o /dev/null
}

need_namespaces
need_conda kubernetes-server=1.34.3
start_cluster
openssl genrsa -out "$work/key" 2048 2>/dev/null
echo 'test,admin,1,system:masters' >"$work/tokens"
cat >"$work/kubeconfig" <<END
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: c}}],
  clusters: [{name: c, cluster: {server: 'https://127.0.0.1:6443', certificate-authority: $work/certs/apiserver.crt}}],
  users: [{name: c, user: {token: test}}]}
END
start_api_server
background controllers kube-controller-manager --kubeconfig "$work/kubeconfig" --secure-port 0 \
    --flex-volume-plugin-dir "$work/plugins" --leader-elect-lease-duration 120s --leader-elect-renew-deadline 100s
echo '{apiVersion: v1, kind: Namespace, metadata: {name: shop}}' >"$work/namespace"
apply "$objects" <"$work/namespace"
pods=3
scale $pods
ok 'a Deployment has its pods'

for kind in $faults; do
    change_secret
    fault "$kind"
    pods=$((pods * 3 % 7))
    scale $pods
    wait_for 60 'the Secret' secret_is_listed
done
ok 'the pods and a Secret of 1 MiB followed each change'

wait_for 120 'a compaction' is_compacted
signal KILL "$api_server"
wait "$api_server" 2>/dev/null
start_api_server
wait_for 60 'the Secret after a restart' secret_is_listed
ok 'a new API server has the Secret, after a compaction'
api "$objects" -X DELETE -o /dev/null || fail 'the deletion of the namespace'
wait_for 180 'the end of the namespace' holds api/v1/namespaces 'all(.items[]; .metadata.name != "shop")'
ok 'a namespace was deleted with its contents'
