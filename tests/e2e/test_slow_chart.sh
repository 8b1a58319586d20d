#!/bin/sh
# Helm renders the chart with each optional part, and refuses wrong settings. It needs micromamba. tests/vm and
# tests/containers run the chart.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
chart=$e2e/../../cli/packaging/helm

render() { # VALUES
    echo "$1" | HOME=$work helm template shoal "$chart" --set image.repository=shoal --values -
}

# renders WHAT VALUES KINDS: the chart consists of objects of these kinds, in alphabetical order.
renders() {
    render "$2" >"$work/objects" || fail "$1: the chart does not render"
    kinds=$(sed -n 's/^kind: //p' "$work/objects" | sort | xargs)
    [ "$kinds" = "$3" ] || fail "$1: the chart has $kinds"
    ok "$1"
}

refuses() { # VALUES MESSAGE
    ! render "$1" >"$work/objects" 2>"$work/refusal" || fail "the chart accepts $1"
    grep -qF "$2" "$work/refusal" || fail "$1: $(cat "$work/refusal")"
    ok "the chart refuses $1"
}

need_conda kubernetes-helm=4.2.0
HOME=$work helm lint --strict --quiet "$chart" --set image.repository=shoal || fail 'helm lint'

renders 'the defaults' '{}' 'ConfigMap Job PodDisruptionBudget Secret Service Service StatefulSet'
renders 'all optional parts' '
s3: {keys: {wiki: {buckets: [wiki]}}, sseKeysSecret: sse}
dns: {enabled: true}
etcd: {enabled: true, tlsSecret: etcd}
ingress: {hosts: ["*.s3.test"], dashboardHost: web.test, tlsSecret: tls}
backup: {schedule: "0 3 * * *", claim: backups, loginSecret: login}' \
    'ConfigMap CronJob Ingress Job PodDisruptionBudget Secret Secret Service Service Service Service Service StatefulSet'
renders 'a stopped swarm with an existing Secret' '{replicas: 0, existingSecret: own}' \
    'ConfigMap PodDisruptionBudget Service Service StatefulSet'

render 's3: {secretKey: 123456789012}' | grep -qF "secret-key: \"$(printf 123456789012 | base64)\"" ||
    fail 'a secret of digits has changed'
ok 'a secret of digits keeps them'

refuses 's3: {secretKey: 12345678901234567890}' 'put it in quotes'
refuses 's3: {keys: {a_b: {buckets: [wiki]}, a.b: {buckets: [wiki]}}}' 'is taken or invalid'
refuses 's3: {keys: {wiki: {}}}' 'expected buckets'
refuses '{existingSecret: own, s3: {keys: {wiki: {buckets: [wiki]}}}}' 'with existingSecret'
refuses 'etcd: {enabled: true}' 'needs etcd.tlsSecret'
refuses 'backup: {schedule: "@daily"}' 'backup.claim is not set'
refuses 'antiAffinity: never' 'expected required or preferred'
