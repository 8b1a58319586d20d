# shellcheck shell=dash disable=SC2154 # lib.sh sets the variables
# Spoils each kind of page of one store in turn, on a node without replicas. A page that is unreadable for one start loses
# nothing. A page that is destroyed is reported, and costs only the files that it held.

SMALL=300
LARGE=100
[ -z "${SANITIZE:-}" ] || export ASAN_OPTIONS="$ASAN_OPTIONS:verify_asan_link_order=0"

# Tiny files lie in their rows, small ones in the heap, and large ones in chunks.
fill_node() { # BUCKET_SETTING
    mkdir "$work/files"
    head -c $((SMALL * 50)) /dev/urandom | split -a 3 -d -b 100 - "$work/files/tiny"
    head -c $((SMALL * 1500)) /dev/urandom | split -a 3 -d -b 3000 - "$work/files/small"
    head -c $((LARGE * 40000)) /dev/urandom | split -a 3 -d -b 40000 - "$work/files/large"
    found 1 --arcs 4 --replicas 1
    "$SHOAL" bucket create -d "$work/1" docs "$1" >/dev/null || fail "cannot create the bucket"
    put 1 "$work/files/tiny000" docs/tiny001 >/dev/null || fail "cannot store an old version"
    put 1 "$work/files" docs/ -r >/dev/null || fail "cannot store"
    "$SHOAL" kv put -d "$work/1" app/key value >/dev/null || fail "cannot store a key"
    stop_node 1
    start 1 # so that the last commit of each store holds no file
    stop_node 1
    cp -a "$work/1" "$work/intact"
}

reset_node() {
    rm -r "${work:?}/1"
    cp -a "$work/intact" "$work/1"
    : >"$work/1.log"
}

starts() {
    rm -f "$work/1.port" # Another test may have got that port meanwhile, and no peer needs it.
    launch 1
    wait_for 60 "$page: the node serves or exits" ready_or_gone 1
    grep -q '^ready:' "$work/1.out"
}

with_bad_sector() { # FILE OFFSET COMMAND...
    local result
    BAD_SECTOR="$(stat -c %i "$1") $2"
    export BAD_SECTOR LD_PRELOAD="$TOOLS/libbad_sector.so"
    shift 2
    "$@"
    result=$?
    unset BAD_SECTOR LD_PRELOAD
    return "$result"
}

# Writes the names of the files that cannot be read to $work/missing.
find_missing() {
    rm -rf "$work/got"
    mkdir "$work/got"
    shoal 1 get -r docs/ "$work/got" >/dev/null 2>"$work/get.err"
    diff -rq "$work/files" "$work/got" >"$work/diff"
    ! grep ' differ$' "$work/diff" || fail "$page: wrong content"
    sed -n "s|^Only in $work/files: ||p" "$work/diff" >"$work/missing"
    missing=$(wc -l <"$work/missing")
}

counts_damage() {
    [ "$(status_json 1 '[.damage[] | objects | .found] | add > 0')" = true ]
}

lists_missing() {
    [ "$(shoal 1 lost 2>/dev/null | sed -n 's|.* docs/||p' | sort)" = "$(cat "$work/missing")" ]
}

has_no_original() {
    [ -z "$(find "$work/1" -name 'damaged-*')" ]
}

fail_one_start() { # FILE OFFSET
    reset_node
    if with_bad_sector "$1" "$2" starts; then
        stop_node 1
    fi
    starts || fail "$page: the node does not start after the disk has recovered"
    find_missing
    [ "$missing" -eq 0 ] || fail "$page: $missing files are lost after one failed read"
    wait_for 30 "$page: the original is deleted" has_no_original
    stop_node 1
}

repair() { # FILE
    local before name counted named
    before=$(cksum <"$1")
    run shoal 1 rescue --repair
    [ "$status" -eq 1 ] || fail "$page: the dry run exits with $status"
    grep -q -- --yes "$work/stderr" || fail "$page: no dry run: $(cat "$work/stderr")"
    [ "$before" = "$(cksum <"$1")" ] || fail "$page: the dry run has changed the file"
    mv "$work/stdout" "$work/report"
    shoal 1 rescue --repair --yes >/dev/null || fail "$page: the repair fails"
    starts || fail "$page: the node does not start after the repair"

    find_missing
    counted=$(sed -n 's/^files missing from bucket docs: //p; s/^corrupt rows: //p' "$work/report" | jq -s 'add // 0')
    [ "$counted" -eq "$missing" ] || fail "$page: $missing files are lost, but: $(cat "$work/report")"
    while read -r name; do
        case $name in
        large*) grep -qx "  docs/$name" "$work/report" || fail "$page: $name is not named" ;;
        esac
    done <"$work/missing"
    named=$(sed -n 's|^  docs/||p' "$work/report" | grep -vxFf "$work/missing")
    [ -z "$named" ] || fail "$page: intact files are reported as lost: $named"
    wait_for 30 "$page: the verdict after the repair" says 1 0 .
}

destroy() { # FILE OFFSET MOST_FILES
    reset_node
    dd if=/dev/zero of="$1" bs=4096 seek=$(($2 / 4096)) count=1 conv=notrunc status=none
    if starts; then
        find_missing
        counts_damage || fail "$page: status counts no damage, and $missing files are lost"
        case $page in
        'meta: heap value') stop_node 1 && repair "$1" ;;
        *) wait_for 60 "$page: 'shoal lost' names the $missing files" lists_missing ;;
        esac
    else
        grep -q "^shoal: .*data.mdb.*'shoal rescue --repair'" "$work/1.log" || fail "$page: no file or remedy is named"
        repair "$1"
    fi
    [ "$missing" -le "$3" ] || fail "$page: $missing files are lost, and it held at most $3"
    is_usable
    stop_node 1
}

is_usable() {
    "$SHOAL" bucket ls -d "$work/1" | grep -qw docs || fail "$page: the bucket is not listed"
    put 1 "$work/files/large000" docs/tiny001 >/dev/null || fail "$page: cannot store"
    "$SHOAL" kv put -d "$work/1" app/key again >/dev/null || fail "$page: cannot store a key"
    shoal 1 invite >/dev/null 2>&1 || fail "$page: cannot invite"
}

spoil_each_page() { # STORE
    local tree kind offset rows most file="$work/1/$1/data.mdb"
    python3 "$e2e/lmdb_pages.py" "$work/intact/$1/data.mdb" >"$work/pages" || fail "cannot list the pages"
    while read -r tree kind offset rows <&3; do
        page="$1: $tree $kind"
        case "$tree $kind" in
        'names leaf' | 'chunks leaf' | 'chunks overflow' | 'chunks value') most=$rows ;;
        'heap leaf') most=$((SMALL / 2)) ;;
        'heap overflow' | 'heap value') most=3 ;;
        *) most=0 ;;
        esac
        fail_one_start "$file" "$offset"
        destroy "$file" "$offset" "$most"
        ok "$page: $missing files lost"
    done 3<"$work/pages"
}
