#!/bin/sh
# A sample has the requested size, begins with the changed subjects, and reaches every line over time.
set -eu
unset SAMPLE_KEY SAMPLE_ALL
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/tests"
(cd "$(dirname "$0")/../.." && cp sample.sh subjects.sh subjects.txt "$work/tests") # outside any git checkout

pick() { # KEY COUNT
    seq 10 | SAMPLE_KEY=$1 sh "$work/tests/sample.sh" pick "$2" lines
}

expect() { # WHAT FOUND WANTED
    [ "$2" != "$3" ] || return 0
    echo "FAIL  $1: '$2', not '$3'"
    exit 1
}

for key in $(seq 20); do
    pick "$key" 3
done >"$work/picked"
expect "the size of 20 samples" "$(wc -l <"$work/picked")" 60
expect "the lines of 20 samples" "$(sort -nu "$work/picked")" "$(seq 10)"
expect "a full hash" "$(pick 0123456789abcdef 3)" "$(pick 0123456789ab 3)"
expect "a short list" "$(pick 1 11 | sort -n)" "$(seq 10)"
expect "no key and no git" "$(pick '' 3 | wc -l)" 3
export SAMPLE_ALL=1
expect "everything" "$(pick 1 3 | sort -n)" "$(seq 10)"

commit() { # DATE FILE
    mkdir -p "$(dirname "$2")"
    touch "$2"
    git add .
    GIT_COMMITTER_DATE=$1 git -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -qm "$2"
}

order() { # KEY
    printf '%s\n' e2e_s3 e2e_slow_mount e2e_slow_etcd_differential | SAMPLE_KEY=$1 sh tests/sample.sh order tests | xargs
}

cd "$work"
git init -q
commit 2020-01-01T12:00:00 cli/gateways/s3/gateway.c
commit 2020-01-03T11:00:00 cli/lib/mount/mount.c
commit 2020-01-03T12:00:00 cli/gateways/etcd/gateway.c
for key in $(seq 5); do
    expect "the order of changes" "$(order "$key")" "e2e_slow_etcd_differential e2e_slow_mount e2e_s3"
done
commit 2020-01-04T11:30:00 LICENSE
touch cli/gateways/s3/new.c
expect "an uncommitted change" "$(order 1)" "e2e_s3 e2e_slow_etcd_differential e2e_slow_mount"
