#!/bin/sh
# go.sh ROOT BUILD: the Go client of the benchmarks passes go vet. Go and etcd's library come from Debian's packages.
set -eu
[ -d /usr/share/gocode/src/go.etcd.io/etcd/clientv3 ] || {
    echo "skip: etcd's Go client 3.4 is not installed (Debian 12: golang-etcd-server-dev)"
    exit 77
}
cache=$(realpath "$2")/gocache
exec env -u GOROOT GO111MODULE=off GOPATH=/usr/share/gocode GOFLAGS= GOTOOLCHAIN=local CGO_ENABLED=0 GOCACHE="$cache" \
    /usr/bin/go vet "$1/tests/bench/etcd_client.go"
