#!/bin/sh
# A restored file without a mode, as S3 stores it, does not seem newer to sync --update than its later version.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
export XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1

store_all() { # TEXT
    echo "$1" >text
    for bucket in flat history tree vault; do
        echo "$1" | shoal 1 put - "$bucket/file" >/dev/null || fail "put into $bucket"
    done
}

updates() { # SOURCE TARGET
    expect 0 "an update of $2" shoal 2 sync --update --from-swarm first "$1/" "$2/"
    must_be_same 2 "$2/file" text
}

found 1 --arcs 4
found 2 --arcs 4
shoal 1 invite --client --allow admin | "$SHOAL" login --as first >/dev/null || fail 'no login'
expect 0 'versioning' shoal 1 bucket create history versioning=enabled
expect 0 'a file system' shoal 1 bucket create tree layout=fs
expect 0 'encryption' shoal 1 bucket create --encrypt vault
store_all old
expect 0 'a backup' shoal 1 backup saved
store_all new

expect 0 'a whole restore' shoal 2 restore saved
expect 0 'a restore into a directory' "$SHOAL" restore --to out saved
expect 0 'a copy of a restored file' shoal 2 sync --to-swarm first flat/ copy/
expect 0 'is older too' shoal 1 sync --update --folders flat/ copy/
must_be_same 1 copy/file text
for bucket in flat history tree vault; do
    updates "$bucket" "$bucket"
    expect 0 "an update of out/$bucket" shoal 1 sync --update --back "out/$bucket" "$bucket/"
    cmp text "out/$bucket/file" || fail "out/$bucket has the old file"
    expect 0 'the way back' shoal 2 sync --json --to-swarm first "$bucket/" "$bucket/"
    [ "$bucket" = vault ] || jq -e '.copied == 0' stdout >/dev/null || fail 'the time of a copy counts as a change'
done

expect 0 'a restore of one file' shoal 2 restore --overwrite saved flat/file
updates flat flat
expect 0 'a restore into a folder' shoal 2 restore --to-folder aside/ saved flat/
updates flat aside/flat
