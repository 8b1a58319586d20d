#!/bin/sh
# What was replaced or removed comes back, is listed, goes when its time is over or room is needed; and what buckets hold.
. "$(dirname "$0")/lib.sh"

shoal() { # COMMAND [ARGUMENT...], at node 2
    command=$1
    shift
    "$SHOAL" "$command" -d "$work/2" "$@"
}

holds() { # NAME FILE
    shoal cat "$1" >"$work/got" || fail "cannot read $1"
    cmp -s "$work/got" "$2" || fail "$1 is not $2"
}

bucket() { # NAME FILTER: what is said of it
    shoal bucket --json stat "$1" | jq -c "$2"
}

swarm 3 --arcs 64
cd "$work" || exit 1
printf 'first\n' >first
printf 'second\n' >second
random_file large 3000000

# --- back again -----------------------------------------------------------------------------------------------------

shoal put first a
shoal put large a
holds a large
shoal undo a || fail "a file that was replaced does not come back"
holds a first
shoal undo a
holds a large
shoal rm a
! shoal cat a >/dev/null 2>&1 || fail "a removed file is still there"
shoal undo a || fail "a removed file does not come back"
holds a large
ok "what was replaced or removed comes back"
shoal put first once && shoal rm once && shoal undo once || fail "a removal cannot be undone"
refused 3 "restored file with 'shoal rm'" "a second undo names the way back" shoal undo once
holds once first
shoal rm --now once || fail "the restored file cannot be removed"
shoal undo never 2>err && fail "what never was comes back"
grep -q "no such version is kept" err || fail "undo of nothing: $(cat err)"

shoal rm --now a && shoal put large a && shoal put second a
version=$(shoal ls --versions --json a | jq -r '.[] | select(.kept) | .version')
shoal get --version "$version" a got >/dev/null || fail "cannot fetch a version that was replaced"
cmp -s got large || fail "a version that was replaced is another"
[ "$(shoal stat --version "$version" --json a | jq .size)" = 3000000 ] || fail "stat of a version that was replaced"
shoal rm --version "$version" a || fail "a kept version cannot be removed"
[ "$(shoal ls --versions a | wc -l)" = 1 ] || fail "it is still there: $(shoal ls --versions a)"
holds a second
ok "versions are listed, fetched and removed one by one"

shoal put first b && shoal compose a a b || fail "cannot append to a file"
cat second first >both
holds a both
shoal undo a && holds a second
shoal rm --now b
ok "what a composed file replaces is kept"

mkdir tree
for n in 1 2 3 4 5 6 7 8 9; do
    echo "$n" >"tree/$n"
done
shoal put -r tree photos/2024 >/dev/null || fail "cannot store a tree"
[ "$(shoal rm -r photos/2024/)" = "9 removed" ] || fail "cannot remove a tree"
[ "$(shoal undo -r photos/2024/)" = "9 restored" ] || fail "a removed tree does not come back"
shoal rm -r photos/2024/ >/dev/null && shoal put first photos/2024/1
[ "$(shoal undo -r photos/2024/)" = "8 restored" ] || fail "what was stored since is replaced"
holds photos/2024/1 first
shoal undo photos/2024/1
shoal rm -r photos/2024/ >/dev/null
[ "$(shoal rm -r --now photos/2024/)" = "9 removed" ] || fail "what is kept of a removed tree cannot be given up"
refused 3 "nothing below" "nothing is kept of it then" shoal undo -r photos/2024/
shoal put -r tree photos/2024 >/dev/null
shoal get -r photos/2024/ back >/dev/null && diff -r tree back || fail "the tree is not what it was"
ok "a removed tree comes back"

# --- a past time ----------------------------------------------------------------------------------------------------

mark_time() { # The pauses keep it apart from the changes, whose dates have whole milliseconds.
    sleep 0.05
    past=@$(date +%s.%N)
    sleep 0.05
}

prints() { # STATUS LINES COMMAND...: in any order
    wanted_status=$1 wanted=$2
    shift 2
    shoal "$@" >out 2>err
    [ $? -eq "$wanted_status" ] || fail "$*: the exit status is not $wanted_status: $(cat err)"
    [ "$(LC_ALL=C sort out | paste -sd ,)" = "$wanted" ] || fail "$*: $(cat out err)"
}

undoes_to_a_time() { # BUCKET SETTING...
    b=$1
    shoal bucket create "$@" || fail "cannot create $b"
    for name in changed deleted earlier new same; do
        shoal put first "$b/$name"
    done
    shoal rm "$b/earlier" "$b/new"
    mark_time
    shoal put second "$b/changed" && shoal put large "$b/changed" && shoal rm "$b/deleted" && shoal put second "$b/new"
    prints 0 first,first,first cat --at "$past" "$b/changed" "$b/deleted" "$b/same"
    for missing in new earlier chang; do
        refused 3 'no version is kept from that time' "--at for $b/$missing" shoal cat --at "$past" "$b/$missing"
    done
    prints 0 "restore $b/deleted" undo -rn --since "$past" "$b/"
    prints 0 "restore $b/deleted,restore $b/earlier" undo -rn --since '1h ago' "$b/"
    plan="restore $b/changed,restore $b/deleted,skip $b/new"
    prints 7 "$plan" undo -r --at "$past" --dry-run "$b/"
    holds "$b/changed" large
    prints 7 "2 restored,$plan" undo -r --at "$past" "$b/"
    grep -q 'skipped files (1).*deleted then' err || fail "no warning of the skipped file: $(cat err)"
    prints 0 "$b/changed,$b/deleted,$b/new,$b/same" ls "$b/"
    holds "$b/changed" first
    holds "$b/deleted" first
    shoal undo "$b/changed"
    holds "$b/changed" large
    ok "undo -r --at with $*"
}

undoes_to_a_time tree layout=fs keep=1d
refused 3 "shoal snapshot ls" "a file system has another source of old content" shoal undo tree/same
undoes_to_a_time versioned versioning=enabled
undoes_to_a_time plain keep=1d
shoal rm --now plain/new
prints 0 "1 restored,restore plain/changed" undo -r --at "$past" plain/
shoal undo plain/earlier
shoal ls --at "$past" plain/e 2>&1 | grep -q 'plain/earlier.*may have been removed' || fail "--at hides a gap"
refused 3 "is kept from that time" "a time before all versions" shoal undo -r --at 2001-01-01 versioned/

fetches_first() { # PATH ARGUMENT...
    path=$1
    shift
    rm -rf at && mkdir at
    expect 0 "$*" shoal "$@"
    cmp first "$path" || fail "$*"
}

shoal put second plain/changed
fetches_first at/file get --at "$past" plain/changed at/file
fetches_first at/file get --at "$past" --resume plain/changed at/file
fetches_first at/file get -r --at "$past" plain/changed at/file
fetches_first at/changed get --at "$past" plain/same plain/changed at
fetches_first at/changed get -r --at "$past" plain at
fetches_first at/changed cp --at "$past" plain/changed ./at
prints 0 first get --at "$past" plain/changed -
[ "$(shoal stat --at "$past" --json plain/changed | jq .size)" = 6 ] || fail "stat --at shows another version"
refused 2 'local destination' "--at for a copy in the swarm" shoal cp --at "$past" plain/changed plain/copy
refused 2 'cannot be used with --stale' "--at without a quorum" shoal cat --stale --at "$past" plain/changed
refused 2 'either' "--at with a version" shoal get --at "$past" --version "$(printf %032d 1)" plain/changed
refused 2 'requires -r' "a dry run for one file" shoal undo -n plain/same
for run in first second; do
    expect 0 "the $run undo --at of one file" shoal undo --at "$past" plain/changed
    holds plain/changed first
done
for b in tree versioned plain; do
    shoal rm -r --now "$b/" >/dev/null && shoal bucket rm "$b" || fail "cannot remove $b"
done

shoal put first c && shoal backup saved >/dev/null && shoal put large c && shoal put second c || fail "cannot back up"
shoal restore --overwrite saved c >/dev/null || fail "cannot restore"
holds c first
shoal undo c
holds c second
shoal rm --now c
ok "a restore keeps the version that it replaces, however new"
refused 1 "parent directory does not exist" "a destination without a parent" shoal get -r photos/2024/ missing/back

# --- buckets --------------------------------------------------------------------------------------------------------

[ "$(shoal ls /)" = "default/
photos/" ] || fail "buckets: $(shoal ls /)"
[ "$(bucket photos '[.files, .size, .kept_versions]')" = "[10,18,0]" ] || fail "photos holds: $(shoal bucket stat photos)"
shoal bucket create counted layout=fs keep=1h || fail "cannot create a file system"
shoal put first counted/folder/file
shoal bucket stat counted | grep -q '^holds  *2 files and directories,' || fail "counted: $(shoal bucket stat counted)"
shoal bucket stat counted | grep -q '^keeps  *all old versions, each for 1h$' || fail "counted: $(shoal bucket stat counted)"
shoal bucket create archive versions=3 || fail "cannot create a bucket"
shoal bucket create archive versions=3 2>/dev/null && fail "a bucket is created twice"
shoal bucket create terms versions=5 keep=2h
shoal bucket set terms versions=7
shoal bucket stat terms --json | jq -e '.versions == 7 and .keep_seconds == 7200' >/dev/null ||
    fail "a setting is changed by another"
for n in 1 2 3 4 5 6; do
    echo "$n" >n
    shoal put n archive/n
done
[ "$(shoal ls --versions archive/ | wc -l)" = 4 ] || fail "versions: $(shoal ls --versions archive/)"
[ "$(bucket archive '[.files, .kept_versions, .versions, .keep_seconds]')" = "[1,3,3,0]" ] ||
    fail "archive: $(shoal bucket stat archive)"
shoal bucket rm archive 2>err && fail "a bucket with files in it is removed"
grep -q "there are files in it" err || fail "bucket rm: $(cat err)"
shoal rm --now archive/n
shoal bucket rm archive || fail "an empty bucket cannot be removed"
shoal bucket stat archive 2>/dev/null && fail "a removed bucket is there"
ok "buckets are counted and keep what they are told to"

shoal bucket create small files=2 size=1000 || fail "cannot create a bucket with bounds"
shoal put first small/a
shoal put first small/b
shoal put first small/c 2>err && fail "a full bucket takes another file"
grep -q "the bucket small is full: 2 of 2 files" err || fail "a full bucket: $(cat err)"
shoal put second small/b || fail "in a full bucket nothing can be replaced"
shoal put large small/b 2>err && fail "a full bucket takes a large file"
grep -q "the bucket small is full: 13 of 1000 bytes" err || fail "a file that is too large for a bucket: $(cat err)"
shoal cp a small/c 2>/dev/null && fail "a full bucket takes a copy"
shoal compose small/c small/a small/b 2>/dev/null && fail "a full bucket takes a composed file"
shoal put large large && shoal compose small/b small/b large 2>err && fail "a full bucket takes a large composed file"
grep -q "the bucket small is full: 13 of 1000 bytes" err || fail "a composed file that is too large for a bucket: $(cat err)"
holds small/b second
shoal mv small/a small/c || fail "in a full bucket no name can change"
shoal rm small/c
shoal put first small/d || fail "a bucket is still full when a file was removed"
tries=0
other_refuses() { # it learns that there is a bound from the first file that it stores there
    tries=$((tries + 1))
    ! "$SHOAL" put -d "$work/3" large "small/large$tries" 2>err && grep -q "is full" err
}
wait_for 10 "another node refuses what is too large" other_refuses
shoal bucket set small files=0 size=0 && shoal put first small/e || fail "a bucket is full although it has no bounds any more"
ok "a full bucket takes no more"

# --- it goes --------------------------------------------------------------------------------------------------------

shoal put large gone
shoal rm --now gone
shoal undo gone 2>/dev/null && fail "what was removed at once comes back"
ok "nothing is kept of what is removed with --now"
