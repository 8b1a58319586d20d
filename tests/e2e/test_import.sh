#!/bin/sh
# shoal import brings back every file of an 8c580d7 swarm, reports what it cannot, and never changes the old directories.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$work" || exit 1

unpack() { # FIXTURE DIR
    rm -rf "$2"
    mkdir "$2"
    tar -xzf "$e2e/../compat/8c580d7/$1.tar.gz" -C "$2" --no-same-owner || fail "cannot unpack $1"
}

fingerprint() { # DIR
    find "$1" -printf '%p %s %m %T@ %C@\n' | sort | cksum
}

holds() { # WHAT FILTER: about the JSON output of the last command
    jq -e "$2" stdout >/dev/null || fail "$1: $(tail -n 1 stdout) $(cat stderr)"
}

# The files that the last import listed, as node 1 returns them, are exactly the expected ones.
all_imported() { # DIR
    jq -r '.files[] | .name, .old_name' stdout | while IFS= read -r name && IFS= read -r old_name; do
        echo "$(get 1 "$name" - | sha256sum | cut -c 1-64) $old_name"
    done | sort >imported
    sort "$1/expected" | diff - imported || fail "the files of $1 differ from those that were written"
}

corrupt() { # FILE TEXT [COUNT]: changes the first byte of the first occurrences
    grep -obUaF -- "$2" "$1" | head -n "${3:-2000}" | while IFS=: read -r offset _; do
        printf '#' | dd of="$1" bs=1 seek="$offset" conv=notrunc status=none
    done
}

unpack clean clean
unpack killed killed
before=$(fingerprint clean; fingerprint killed)
for command in node rescue init ls; do
    run "$SHOAL" $command -d killed/2
    [ "$status" -ne 0 ] || fail "$command accepts an old directory"
    said_once "8c580d7.*intact.*shoal import" "$command on an old directory" stderr
done

expect 0 "a dry run needs no node" shoal 1 import --dry-run --json clean/?
found 1 --arcs 4
expect 0 "a dry run with a node" shoal 1 import --dry-run clean/?
refused 3 "" "a dry run stores nothing" shoal 1 stat docs/heap

expect 0 "a swarm that was stopped cleanly" shoal 1 import --json clean/?
all_imported clean
holds "names that end in a slash are mapped" '.renamed == 3 and any(.files[]; .name == "docs/folder%2F")'
shoal 1 stat docs/folder%2F | grep -q 'imported-from.*docs/folder/' || fail "the old name is not kept"
expect 0 "a second run" shoal 1 import --json clean/?
holds "a second run stores nothing" '.stored == 0 and .unchanged == (.files | length)'

expect 4 "existing names with other content are kept" shoal 1 import --json killed/?
holds "each conflict is reported" '.conflict == 13 and .stored == 1 and .complete == false'
get 1 journal/overwritten - | grep -q before || fail "a file was overwritten"

# The fixture has the swarm's identity only in the journals.
unpack killed copy
rm copy/?/log/wal-*
refused 1 "log/ is missing or corrupt" "missing journals are reported" shoal 1 import --dry-run --json copy/?

# An interrupted copy ends at a block boundary: between two records, or within one. It lacks the last writes.
for blocks in 5 20 57; do
    unpack killed copy
    truncate -s $((blocks * 4096)) copy/?/log/wal-0
    expect 1 "journals truncated to $blocks blocks are reported" shoal 1 import --dry-run --json copy/?
    [ "$(grep -c 'journal in log/ is corrupt or truncated' stderr)" -eq 4 ] || fail "not every node is named: $(cat stderr)"
    holds "the state has none of the last writes" '[.files[] | select(.name | startswith("journal/")) | [.name, .result]]
        | sort == [["journal/kept", "unchanged"], ["journal/overwritten", "unchanged"], ["journal/removed", "unchanged"]]'
done

expect 0 "a swarm that was killed, with a lagging node" shoal 1 import --overwrite --json killed/?
all_imported killed
expect 0 "a quorum of every arc is enough" shoal 1 import --json killed/1 killed/3 killed/4
all_imported killed
expect 1 "one directory of four is not" shoal 1 import --dry-run --json killed/1
holds "the gaps are listed" '(.arcs.missing + .arcs.unconfirmed | length) == 8 and .absent_nodes == [2, 3, 4]'
grep -q 'directory of node 3 .* was not given' stderr || fail "the missing nodes are not named"

unpack killed copy
for n in 1 2; do
    corrupt copy/$n/chunks/data.mdb "content of docs/smallest-chunked" 1
done
corrupt copy/2/meta/data.mdb "content of default/plain"
corrupt copy/2/meta/data.mdb "content of docs/heap" 1
expect 0 "corrupt copies are replaced by intact ones" shoal 1 import --json copy/?
grep -q 'chunk .* is corrupt' stderr || fail "no warning about the chunk: $(cat stderr)"
grep -q 'its copy of .* is corrupt' stderr || fail "no warning about the row: $(cat stderr)"
all_imported killed
for n in 3 4; do
    corrupt copy/$n/chunks/data.mdb "content of docs/smallest-chunked" 1
done
shoal 1 rm docs/smallest-chunked || fail "cannot remove a file"
expect 1 "a chunk that is corrupt everywhere" shoal 1 import --json copy/?
holds "only its file fails" '[.files[] | select(.result == "failed") | .name] == ["docs/smallest-chunked"]'
refused 3 "" "and no part of it is stored" shoal 1 stat docs/smallest-chunked

for file in meta/data.mdb log/data.mdb chunks/data.mdb log/wal-0; do
    unpack killed copy
    truncate -s 12345 "copy/1/$file"
    expect 0 "a truncated $file on one node" shoal 1 import --json copy/?
    all_imported killed
done

refused 1 "node is running" "a directory in use" flock killed/2/lock "$SHOAL" import -d 1 killed/?
refused 1 "both node 2" "two copies of one node" shoal 1 import clean/2 killed/2
refused 1 "needs no import" "a current directory" shoal 1 import 1
refused 1 "not a data directory" "the parent of the directories" shoal 1 import killed
[ "$(fingerprint clean; fingerprint killed)" = "$before" ] || fail "an old directory was changed"

# A directory of a newer release is refused by name, whichever format number shows it.
stop_node 1
for change in "identity s/shoal-identity-2/shoal-identity-3/" "meta/data.mdb s/shoal.store.[37]/shoal\x20store\x208/g" \
    "chunks/data.mdb s/shoal.store.3/shoal\x20store\x209/g" "log/wal-0 s/shoal.wal.3/shoal\x20wal\x204/g"; do
    rm -rf newer
    cp -a 1 newer
    sed -i "${change#* }" "newer/${change%% *}"
    before=$(fingerprint newer)
    for command in node rescue; do
        refused 1 "newer release.*format [3489]" "$command with a newer ${change%% *}" "$SHOAL" $command -d newer
    done
    [ "$(fingerprint newer)" = "$before" ] || fail "a newer directory was changed"
done
cp -a 1 misplaced
sed -i 's/shoal store [37]/shoal store 6/g' misplaced/meta/data.mdb
refused 1 "meta has store format 6" "a state in the format of a chunk store" "$SHOAL" node -d misplaced
cp 1/meta/data.mdb misplaced/meta/
sed -i 's/shoal store 3/shoal store 7/g' misplaced/chunks/data.mdb
refused 1 "chunks has store format 7" "a chunk store in the format of a state" "$SHOAL" node -d misplaced
