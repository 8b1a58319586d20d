#!/bin/sh
# go.sh ROOT BUILD [changed]: the Go code passes go vet. The client of bench/versus uses Debian's Go and Debian's copy of
# etcd's library. The module tests/etcd needs a newer Go and its pinned modules, and must also be formatted.
# With "changed", it checks nothing unless some Go code changed since the commit in passed.txt.
set -eu
# shellcheck source=tests/lint/common.sh
. "$(dirname "$0")/common.sh"
if [ $# -gt 2 ] && changed=$(cd "$1" && changed_files); then
    echo "$changed" | grep -qE '\.go$|/go\.(mod|sum)$' || exit 0
fi

export CGO_ENABLED=0
missing=

if [ -d /usr/share/gocode/src/go.etcd.io/etcd/clientv3 ]; then
    env -u GOROOT GO111MODULE=off GOPATH=/usr/share/gocode GOFLAGS= GOTOOLCHAIN=local GOCACHE="$(realpath "$2")/gocache" \
        /usr/bin/go vet "$1/tests/bench/etcd_client.go"
else
    missing="etcd's Go client 3.4 is not installed (Debian 12: golang-etcd-server-dev)"
fi

cd "$1/tests/etcd"
if go mod download; then
    go vet ./...
    ! gofmt -l . | grep . || exit 1
else
    missing='tests/etcd needs the Go of its go.mod, and its modules'
fi

[ -z "$missing" ] || {
    echo "skip: $missing"
    exit 77
}
