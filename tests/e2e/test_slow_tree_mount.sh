#!/bin/sh
# sync between folders of files that were written through a mount, and a pass during which a disk is mounted.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015 # fail exits
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/tree_lib.sh
. "$e2e/tree_lib.sh"
export XDG_CONFIG_HOME="$work/config"
cd "$work" || exit 1

at_end() {
    umount -l "$work/top/disk" "$m" 2>/dev/null
}

copies() { # WHAT COUNT ARGUMENT...
    local what=$1 count=$2
    shift 2
    expect 0 "$what" shoal 1 sync --json --folders --delete "$@"
    [ "$(jq .copied stdout)" = "$count" ] || fail "$what: $(cat stdout)"
}

describe() { # DIRECTORY
    find "$1" -mindepth 1 -printf '%P %M %l' \( -type d -o -printf ' %T@' \) -printf '\n' | sort
}

arrives() { # COUNT NODE TARGET [OPTION...]
    local count=$1 node=$2 target=$3
    shift 3
    copies "a copy in $target" "$count" "$@" home "$target"
    copies "it is unchanged" 0 "$@" home "$target"
    rm -rf out
    expect 0 "it is restored" shoal "$node" sync --back out "$target"
    diff -r --no-dereference "$m" out && [ "$(describe "$m")" = "$(describe out)" ] || fail "$target differs"
}

arrives_everywhere() { # COUNT [OPTION...]
    local count=$1
    shift
    arrives "$count" 1 flat "$@"
    arrives "$count" 1 other "$@"
    arrives "$count" 2 home --to-swarm far "$@"
}

write_twin() { # TEXT: the size and the time stay the same
    echo "$1" >"$m/twin" && touch -d @1000000000 "$m/twin" || fail "cannot write"
}

for node in 1 2; do
    found "$node" --arcs 4 --replicas 1
    shoal "$node" bucket create home layout=fs >/dev/null || fail "cannot create a bucket"
    attach "$node"
    write_twin "$node"
    detach
done
shoal 1 bucket create other layout=fs >/dev/null || fail "cannot create a bucket"
shoal 2 invite --client --name far | "$SHOAL" login --as far >/dev/null || fail "cannot log in"
copies "other content with the same history in another swarm" 1 --checksum --to-swarm far home home

attach 1
mkdir -p "$m/docs/empty" && random_file "$m/docs/large" 1500000 && : >"$m/blank" && ln -s docs/large "$m/link" &&
    echo end | write_at "$m/sparse" 1200000 && touch "$m/twin" || fail "cannot write"
arrives_everywhere 5
refused 1 'not a copy' "check of a folder against its own mount" shoal 1 check "$m/docs" home/docs
expect 0 "check of a mount against another bucket" shoal 1 check "$m/docs" flat/docs
echo edit | write_at "$m/docs/large" 1100000 && chmod 600 "$m/sparse" && mv "$m/blank" "$m/docs" || fail "cannot write"
write_twin 3
arrives_everywhere 4
write_twin 4
arrives_everywhere 1 --checksum
write_twin 5
arrives_everywhere 1

mkdir -p top/disk && echo beside >top/beside && mount --bind "$m/docs" top/disk || fail "cannot mount"
expect 0 "a tree with a disk" shoal 1 sync top top
umount top/disk || fail "cannot unmount"
expect 1 "the disk returns after the listing" \
    env AFTER_LIST="mount --bind '$m/docs' top/disk" "$TOOLS/tree_pass" 1 "$work/top" top/ disk/large
grep -q 'no files for this mount point' stderr || fail "it reports: $(cat stderr)"
must_be_same 1 top/disk/large "$m/docs/large"
umount top/disk || fail "cannot unmount"
detach
