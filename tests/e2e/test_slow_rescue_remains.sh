#!/bin/sh
# 'rescue --repair' and 'rescue --from' recover the rows that a destroyed page has cut off, and name the losses.
# An argument selects the cases. FILES sets the size of the store.
# shellcheck shell=dash
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
files=${FILES:-300}

# destroy TREE PATTERN: resets node 1, and destroys the first leaf whose bytes match the pattern.
destroy() {
    local offset
    rm -rf "${work:?}/1"
    cp -a "$work/intact" "$work/1"
    for offset in $(python3 "$e2e/lmdb_pages.py" "$work/1/meta/data.mdb" "$1" | awk -v t="$1" '$1 == t && $2 == "leaf" {print $3}'); do
        dd if="$work/1/meta/data.mdb" bs=4096 skip=$((offset / 4096)) count=1 status=none | grep -qaP "$2" || continue
        dd if=/dev/zero of="$work/1/meta/data.mdb" bs=4096 seek=$((offset / 4096)) count=1 conv=notrunc status=none
        return
    done
    fail "no leaf of $1 matches $2"
}

rescue() { # [OTHER_DIR]
    if [ "$method" = repair ]; then
        shoal 1 rescue --repair --yes
    else
        rm -rf "$work/damaged"
        mv "$work/1" "$work/damaged"
        shoal 1 rescue --from "$work/damaged" "$@" --yes
    fi >"$work/report" || fail "$method fails"
    start 1
}

download() { # BUCKET
    rm -rf "$work/got"
    shoal 1 get -r "$1/" "$work/got" >/dev/null || fail "$method: cannot read $1"
}

contents() { # FOLDER
    find "$1" -type f -exec md5sum {} + | cut -d ' ' -f 1 | sort
}

tree_is_whole() {
    put 1 /dev/null tree/new || fail "$method: cannot store"
    shoal 1 rm tree/new || fail "$method: cannot remove"
    download tree
    [ "$(contents "$work/got")" = "$(contents "$work/files")" ] || fail "$method: content is lost"
    shoal 1 rm -r --now tree/ >/dev/null || fail "$method: cannot empty the bucket"
    shoal 1 bucket rm tree || fail "$method: cannot remove the bucket"
}

# Each file that the bucket lacks is in the report.
losses_are_named() { # BUCKET
    download "$1"
    diff -rq "$work/files" "$work/got" | sed "s|.*: |  $1/|" >"$work/missing"
    [ -s "$work/missing" ] || fail "$method: the page held no file"
    ! grep -vxFf "$work/report" "$work/missing" || fail "$method: these are not named: $(cat "$work/report")"
}

lose_entries() {
    destroy hard 'treee\x00{7}.f00150'
    rescue
    tree_is_whole
}

lose_directory() {
    destroy hard 'treei\x00{7}\x02'
    rescue
    tree_is_whole
    [ -d "$work/got/folder" ] || fail "$method: the directory is gone"
}

lose_space_name() {
    local name
    destroy spaces 'the-space'
    rescue
    name=$(sed -n 's/^  found-/found-/p' "$work/report")
    shoal 1 space ls | grep -qF "${name:-a new name}" || fail "$method: the space is not listed"
    [ "$(shoal 1 kv get "$name" key99)" = value99 ] || fail "$method: an intact key is lost"
    shoal 1 backup "$work/backup-$method" >/dev/null || fail "$method: no backup"
}

lose_keys() {
    destroy spaces 'kkey99'
    rescue
    grep -qx '  the-space' "$work/report" || fail "$method: the space is not named"
    shoal 1 space rm --all the-space || fail "$method: cannot remove the space"
}

lose_replaced_names() {
    destroy names 'twicef00150'
    rescue
    losses_are_named twice
}

lose_names_of_older_copy() {
    destroy names 'oncef00150'
    rescue "$work/older"
    [ "$method" = repair ] || losses_are_named once
}

mkdir "$work/files"
head -c $((files * 100)) /dev/urandom | split -a 5 -d -b 100 - "$work/files/f"
found 1 --arcs 2 --replicas 1
shoal 1 bucket create tree layout=fs >/dev/null || fail 'cannot create a file system'
for target in tree/folder/ once/ twice/ twice/; do
    put 1 "$work/files" $target -r >/dev/null || fail 'cannot store'
done
for i in $(seq 99); do
    shoal 1 kv put the-space "key$i" "value$i" >/dev/null || fail 'cannot store a key'
done
stop_node 1
cp -a "$work/1" "$work/older"
start 1
stop_node 1
cp -a "$work/1" "$work/intact"

for loss in ${1:-entries directory space_name keys replaced_names names_of_older_copy}; do
    for method in repair from; do
        "lose_$loss"
        stop_node 1
        ok "$method after the loss of: $loss"
    done
done
