#!/bin/sh
# Sources of another swarm, of earlier releases, with damage, and after a rollback. Access does not widen.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"
fresh() { # founds node 9 anew
    [ ! -d "$work/9" ] || stop_node 9
    rm -rf "$work/9"
    found 9 --arcs 4 --replicas 1
}

# --- another swarm ---

found 1 --arcs 4 --replicas 1
fill_swarm 1
must shoal 1 space set config size=1000
describe_swarm 1 | grep -v '^{"after_seconds' >"$work/before"
stop_node 1
fresh
expect 0 "a directory of another swarm" shoal 9 reclaim --yes "$work/1"
describe_swarm 9 | grep -v '^{"after_seconds' | diff "$work/before" - || fail "the swarm differs"
expect 0 "a second look" shoal 9 reclaim "$work/1"
check_fences 9 "$token"

# --- a rollback that nothing has recorded ---

start 1
create_buckets 1
stop_node 1
cp -a --sparse=always "$work/1" "$work/2"
start 1
store_folder 1 files 4
must put_text 1 plain/needle Marker-row
must shoal 1 backup "$work/backup"
stop_node 1
start 2
for source in 1 backup; do
    expect 7 "the swarm cannot tell lost from removed" shoal 2 reclaim --yes "$work/$source"
    reports '^undecided file sealed/files/1$' 'with --yes --undecided'
done
lacks 2 plain/files/1

flip_block "$work/backup" "$(printf Marker-row | digest_of -)"
expect 7 "a corrupt backup" shoal 2 reclaim --undecided "$work/backup"
reports '^unreadable file plain/needle$' '^restore plain/files/1$'
cp -a --sparse=always "$work/1" "$work/corrupt"
grep -aob Marker-row "$work/corrupt/meta/data.mdb" | while IFS=: read -r offset _; do
    flip_byte "$work/corrupt/meta/data.mdb" "$offset"
done
expect 7 "a corrupt row costs only its file" shoal 2 reclaim --yes --undecided "$work/corrupt"
reports '^damage in '
check_folder 2 files
rm -r "$work/corrupt/meta"
expect 7 "a directory without meta/" shoal 2 reclaim "$work/corrupt"
expect 0 "the intact directory" shoal 2 reclaim --yes --undecided "$work/1"
has_text 2 plain/needle Marker-row
stop_node 2

# --- a directory that is now open to all ---

mkdir -p "$work/home/private/letters"
echo secret >"$work/home/private/letters/first"
echo secret >"$work/home/private/diary"
chmod 644 "$work/home/private/diary"
chmod 700 "$work/home/private"
found 3 --arcs 4 --replicas 1
fresh
for node in 3 9; do
    must shoal "$node" bucket create home layout=fs
done
must shoal 3 put -r "$work/home" home/
must put_text 9 home/private/other text
stop_node 3
expect 0 "directories of two swarms" shoal 9 reclaim --yes "$work/3" "$work/1"
must shoal 9 get -r home/ "$work/copy"
[ "$(stat -c %a "$work/copy/private/diary")" = 600 ] || fail "others can read the private file"
[ "$(stat -c %a "$work/copy/private/letters")" = 700 ] || fail "others can list the private directory"
check_folder 9 files

# --- links, holes, odd names, and a file with lists of chunks ---

start 3
mkdir -p "$work/odd/empty"
random_file "$work/odd/file" 40000
ln -s file "$work/odd/symbolic"
echo text >"$work/odd/$(printf 'not\377text')"
echo tail | dd of="$work/odd/sparse" bs=1 seek=5000000 status=none
must shoal 3 sync "$work/odd" home/odd/
must put 3 "$work/odd/file" parts/1
# shellcheck disable=SC2046 # lists
must shoal 3 compose parts/40 $(yes parts/1 | head -n 40) && must shoal 3 compose parts/1200 $(yes parts/40 | head -n 30)
must get 3 parts/1200 "$work/composed"
stop_node 3
fresh
expect 0 "unusual files" shoal 9 reclaim --yes "$work/3"
must_be_same 9 parts/1200 "$work/composed"
must shoal 9 get -r home/odd/ "$work/odd-copy"
diff -r --no-dereference "$work/odd" "$work/odd-copy" || fail "the file system differs"

# --- earlier releases, whose last changes are only in their journals ---

for release in 0.2.0 0.3.0 0.5.0 0.6.0; do
    old=$work/$release
    mkdir "$old"
    tar -xJf "$e2e/../compat/$release/killed.tar.xz" -C "$old" --no-same-owner || fail "cannot unpack $release"
    fresh
    run read_only "$old" "$SHOAL" reclaim -d "$work/9" --yes "$old"/[123]
    reports '^added files [1-9].*failed 0$'
    grep '^{"name":"[^"]*[^/]","size":[0-9]*,"modified"' -A 1 --no-group-separator "$e2e/../compat/$release/killed.contents" >"$work/expected" ||
        fail "$release lists no file"
    while read -r file && read -r sum; do
        name=$(printf %s "$file" | jq -r .name)
        [ "$(shoal 9 get "$name" - | sha256sum)" = "$sum" ] || fail "$name of $release differs"
    done <"$work/expected"
    ok "the files of release $release"
done
