# Shared by the tests of the record of loss. Each kind of bucket has a mirror, and a copy by a single `sync --delete`.
# shellcheck shell=dash source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"
export SHOAL_BUCKET_KEYS="$work/keys"
BUCKETS='plain coded private tree'

must() { # COMMAND...
    "$@" >must.out 2>&1 || fail "$*: $(cat must.out)"
}

create_buckets() {
    must shoal 1 bucket create plain
    must shoal 1 bucket create coded class=coded
    must shoal 1 bucket create --encrypt private
    must shoal 1 bucket create tree layout=fs
    mkdir in mirrors nightly
}

store() { # PREFIX COUNT: small files, and one of three chunks
    local bucket i
    for bucket in $BUCKETS; do
        mkdir -p "in/$bucket"
        for i in $(seq "$2"); do
            echo "Marker-$1-$i" >"in/$bucket/$1-$i"
        done
        echo "$1" >"in/$bucket/changed"
        random_file "in/$bucket/$1-large" 2300000
        must shoal 1 sync "in/$bucket" "$bucket/"
    done
}

nightly() { # BUCKET
    shoal 1 sync --delete --back "nightly/$1" "$1/"
}

start_mirrors() { # $source_id may be set
    local bucket
    for bucket in $BUCKETS; do
        mirror "$bucket" -d 1 --no-hold ${source_id:+--source-id "$source_id"} --back "mirrors/$bucket" "$bucket/"
    done
}

stop_mirrors() {
    # shellcheck disable=SC2086 # a list
    stop $BUCKETS
}

copy_all() {
    local bucket
    for bucket in $BUCKETS; do
        must nightly "$bucket"
    done
    must shoal 1 backup --keep 2 backup
    start_mirrors
    stop_mirrors
    cp -a in before
}

has_note() {
    [ "$(status_json 1 'any(.verdict.reasons[]; .name == "loss" and .state == "ok")')" = true ]
}

records() { # PATTERN...
    local pattern
    expect 7 'the record' shoal 1 lost --record
    for pattern; do
        grep -qx -- "$pattern" stdout || fail "the record lacks '$pattern': $(cat stdout)"
    done
}

# The mirrors run. A file that comes and goes shows that they have faced their deletions.
check_holds() {
    local bucket i
    wait_for 60 'the note' has_note
    for bucket in $BUCKETS; do
        echo new | must shoal 1 put - "$bucket/passing"
        refused 1 'may have lost data.*lost --accept' "a single sync holds files of $bucket" nightly "$bucket"
        [ -e "nightly/$bucket/passing" ] || fail "a single sync copies nothing from $bucket"
        wait_for 90 "a new file in the mirror of $bucket" test -e "mirrors/$bucket/passing"
        must shoal 1 rm --now "$bucket/passing"
        run nightly "$bucket"
    done
    expect 0 'single syncs keep what was lost, and delete the rest' diff -r before nightly
    converges 'so do the mirrors' before mirrors
    for i in 1 2 3; do
        must shoal 1 backup backup
    done
    grep -qE ' (1 earlier snapshot is|[2-9] earlier snapshots are) kept' must.out || fail "the backup has no note: $(cat must.out)"
    must shoal 1 restore --snapshot 1 --to restored backup
    for bucket in $BUCKETS; do
        must diff -r "before/$bucket" "restored/$bucket"
    done
    [ "$(find backup/snapshots -type f | wc -l)" -eq "$1" ] || fail "the snapshots are: $(ls backup/snapshots)"
    ok 'the backup keeps the earlier snapshots, and prunes later ones'
}

# One bucket gets its files back, as advised, and the others give them up.
check_acceptance() {
    local bucket
    expect 0 'copying back' shoal 1 sync --update nightly/plain plain/
    expect 0 'ends the hold of that copy' nightly plain
    must diff -r before/plain nightly/plain
    expect 0 'the acceptance' shoal 1 lost --accept
    expect 0 'empties the record' shoal 1 lost --record
    wait_for 60 'the end of the note' eval '! has_note'
    for bucket in $BUCKETS; do
        run nightly "$bucket"
        if [ "$status" -ne 0 ]; then # The bucket has lost half of its files.
            grep -q 'held back.*once with --allow-empty' "$work/stderr" || fail "$bucket: $(cat "$work/stderr")"
            must shoal 1 sync --delete --allow-empty --back "nightly/$bucket" "$bucket/"
        fi
    done
    ! diff -rq before nightly >/dev/null || fail 'nothing is deleted after the acceptance'
    converges 'the mirrors delete again' nightly mirrors
    must shoal 1 backup backup
    expect 0 'and so does the backup' test "$(find backup/snapshots -type f | wc -l)" -eq 2
    stop_mirrors
}
