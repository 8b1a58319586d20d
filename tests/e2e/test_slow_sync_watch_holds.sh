#!/bin/sh
# A hold covers only the lost files, in a mirror and in a single sync; put stores a marker last. KINDS and CASES select
# some of the buckets and cases.
# shellcheck source=tests/e2e/watch_lib.sh
. "$(dirname "$0")/watch_lib.sh"
lost=${LOST:-20}

fill() { # DIRECTORY COUNT
    mkdir -p "$1"
    for i in $(seq "$2"); do
        echo "$1 $i" >"$1/$i"
    done
}

has_files() { # FOLDER COUNT
    [ "$(shoal 1 ls -r "$1" 2>/dev/null | grep -vc '/$')" -eq "$2" ]
}

has_local_files() { # DIRECTORY COUNT
    [ "$(find "$1" -type f | wc -l)" -eq "$2" ]
}

# Each case has a directory and a folder of one name. Only a large file is coded.
new_site() { # NAME
    site=$kind/$1
    fill "$site/build" "$lost"
    fill "$site/pages" 8
    mkdir "$site/build/empty"
    random_file "$site/build/1" 200000
}

clean() {
    mv "$site/build" "$site.lost"
}

upload() {
    new_site upload
    mirror up -d 1 "$site" "$site/"
    clean
    logs up "lacks $lost of the $((lost + 8)) files"
    rm "$site/pages/1"
    wait_for 90 'a withdrawn page' has_files "$site/pages/" 7

    fill "$site/build" 1
    wait_for 90 'a file returns' same 1 "$site/build/1" "$site/build/1"
    kill_nodes up
    rm "$site/build/1" "$site/pages/2"
    mirror up -d 1 "$site" "$site/"
    wait_for 90 'deletions after a restart' has_files "$site/" $((lost + 5))

    echo stray >"$site/stray"
    mv "$site/pages" "$site.pages"
    logs up "lacks $((lost + 5)) of.*--no-hold"
    wait_for 90 'a second loss is held too' has_files "$site/" $((lost + 6))
    stop up

    mirror up -d 1 --no-hold "$site" "$site/"
    wait_for 90 '--no-hold deletes the held files' has_files "$site/" 1
    rm "$site/stray"
    logs up 'has no files'
    stop up
    expect 0 "$kind: a mirror holds only lost files, and --no-hold only the last" has_files "$site/" 1
}

download() {
    new_site download
    shoal 1 sync "$site" "$site/" >/dev/null || fail 'sync'
    mirror down -d 1 --back "$site.www" "$site/"
    stop down
    shoal 1 rm -r "$site/build/" >/dev/null || fail 'rm'
    mirror down -d 1 --back "$site.www" "$site/"
    logs down "lacks $lost of"
    shoal 1 rm "$site/pages/1" >/dev/null || fail 'rm'
    wait_for 90 'a page leaves the web server' has_local_files "$site.www/pages" 7
    stop down
    expect 0 "$kind: a local copy keeps the lost files" diff -r "$site/build" "$site.www/build"
}

nightly() { # OPTION...
    shoal 1 sync --delete "$@" "$site" "$site/"
}

single() {
    new_site single
    expect 0 "$kind: a first night" nightly --hold
    clean
    refused 1 'held back' 'a dry run' nightly --hold --dry-run
    ! grep build stdout || fail 'it lists held deletions'
    mv "$site.lost" "$site/build"
    rm "$site/build/2"
    expect 0 'it has begun no hold' nightly --hold

    clean
    refused 1 "lacks $((lost - 1)) of .*once with --allow-empty" 'a loss' nightly --hold
    refused 1 'held back' 'a run that excludes a held file' nightly --hold --exclude /build/3
    expect 0 'most of a restore' shoal 1 get -r --exclude /build/3 "$site/" "$site"
    rm "$site/pages/1"
    refused 1 'lacks 1 of' 'the next night' nightly --hold
    has_files "$site/" $((lost + 6)) || fail 'not exactly the page is deleted'
    expect 0 'the confirmation' nightly --hold --allow-empty
    expect 0 'the night after it' nightly --hold
    has_files "$site/" $((lost + 5)) || fail 'the confirmed file stays'

    rm -r "$site"
    fill "$site" 1
    expect 0 'an intended loss' nightly --no-hold --dry-run
    [ ! -s stderr ] || fail "it causes a warning: $(cat stderr)"
    refused 1 "lacks $((lost + 5)) of the $((lost + 5)) files.*--no-hold" 'without --hold' nightly
    expect 0 'its remedy' nightly --no-hold
    has_files "$site/" 1 || fail 'the held files stay'
}

# A page moves to the path of the lost directory.
obstacle() {
    new_site obstacle
    nightly --hold >/dev/null || fail 'sync'
    cp -a "$site" "$site.www"
    clean
    run nightly --hold
    mv "$site/pages/1" "$site/build"
    rm "$site/pages/2"
    refused 1 'held back' "$kind: a file in place of a held directory" nightly --hold
    has_files "$site/" $((lost + 7)) || fail 'not exactly the page is deleted'
    expect 0 'the confirmation' nightly --allow-empty
    must_be_same 1 "$site/build" "$site/build"
    refused 1 'held back' 'the same in a directory' shoal 1 sync --back --delete --hold "$site.www" "$site/"
    has_local_files "$site.www" $((lost + 8)) || fail 'the directory has changed'
}

has_marker() {
    shoal 1 stat "$kind/out/_SUCCESS" >/dev/null 2>&1
}

marker() {
    background put "$SHOAL" put -d 1 data small _SUCCESS "$kind/out/"
    wait_for 90 'the marker' has_marker
    expect 0 "$kind: the marker follows the data" has_files "$kind/out/" 3
    wait "$(pid_of put)" || fail 'put'
}

swarm 3 --arcs 4
random_file data 30000000
touch small _SUCCESS
refused 2 'require --delete' 'a hold without deletions' shoal 1 sync --hold . plain/
refused 2 'only one' 'both options' shoal 1 sync --delete --hold --no-hold . plain/
for setting in ${KINDS:-plain:keep=30d coded:class=coded encrypted:--encrypt tree:layout=fs}; do
    kind=${setting%:*}
    shoal 1 bucket create "$kind" "${setting#*:}" >/dev/null 2>&1 || fail "no bucket $kind"
    for case in ${CASES:-upload download single obstacle marker}; do
        "$case"
    done
done
