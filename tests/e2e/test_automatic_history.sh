#!/bin/sh
# The automatic retention as its clients see it: 30 days for people, an hour for programs, and a choice that is obeyed.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

export HOME="$work/home" XDG_CONFIG_HOME="$work/config" SHOAL_DATA="$work/1"
found 1 --arcs 8 --capacity 500MiB
cd "$work" || exit 1

must() {
    run "$SHOAL" "$@"
    [ "$status" -eq 0 ] || fail "$*: $(cat stderr)"
}

write() { # TEXT NAME...
    local text=$1 name
    shift
    echo "$text" >content
    for name; do
        must put content "$name"
    done
}

live() { # A version that is replaced within a second may be skipped.
    sleep 1.1
}

contents() { # NAME: those of all its versions, newest first
    "$SHOAL" ls --versions --json "$1" 2>/dev/null | jq -r '.[].version' | while read -r version; do
        "$SHOAL" get --version "$version" "$1" -
    done | xargs
}

has() { # WHAT NAME CONTENTS
    [ "$(contents "$2")" = "$3" ] || fail "$1: $2 has '$(contents "$2")', not '$3'"
    ok "$1"
}

has_now() { # NAME CONTENTS
    [ "$(contents "$1")" = "$2" ]
}

shows() { # BUCKET FILTER
    must bucket stat --json "$1"
    jq -e "$2" stdout >/dev/null || fail "bucket $1 is not $2: $(cat stdout)"
}

serve() { # COMMAND [OPTION...]: leaves its address in $address
    local command=$1
    shift
    "$SHOAL" "$command" --listen 127.0.0.1:0 "$@" >"$command.out" 2>"$command.log" &
    pids="$pids $!"
    wait_for 60 "$command is ready" grep -qs '^ready:' "$command.out"
    address=$(grep -o '127\.0\.0\.1:[0-9]*' "$command.out" | head -n 1)
}

s3_request() { # METHOD NAME [OPTION...]
    local method=$1 name=$2
    shift 2
    curl -sS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -u "$s3_key" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        -X "$method" "$@" "http://$s3_address/$name"
}

s3() { # METHOD NAME [OPTION...]
    s3_request "$@" -f || fail "S3: $1 $2"
}

is_not_empty() { # BUCKET
    s3_request DELETE "$1" | grep -q BucketNotEmpty || fail "S3 does not refuse to delete $1"
}

# --- each command keeps the good version ----------------------------------------------------------------------------

must bucket create docs
must bucket create --encrypt sealed
must bucket create exact versions=1 keep=1h
must key new program --json
s3_key=$(jq -r '.access_key + ":" + .secret_key' stdout)
must key allow program docs --read --write
serve s3
s3_address=$address
mkdir synced both

spoil() { # TEXT
    write "$1" docs/put docs/mixed sealed/put exact/put docs/source docs/source-2
    must cp docs/source docs/cp
    must compose docs/compose docs/source
    must mv docs/source-2 docs/mv
    cp content synced/file && cp content both/file
    must sync synced docs/synced/
    must sync --folders docs/synced/ docs/second/
    must sync --two-way both docs/both/
    s3 PUT docs/s3 --data-binary @content
}

spoil good
write good docs/removed
live
good=@$(date +%s.%N)
spoil bad
write bad docs/removed
live
spoil worse
must rm docs/removed
for name in put cp mv compose synced/file second/file both/file; do
    has "two bad writes leave the good version of $name" "docs/$name" "worse bad good"
done
has "also in an encrypted bucket" sealed/put "worse bad good"
has "a bad write and rm leave it" docs/removed "bad good"
must undo --at "$good" docs/removed
has "undo brings it back" docs/removed "good bad"
must get -r --at "$good" docs/synced/ earlier
[ "$(cat earlier/file stderr)" = good ] || fail "get -r --at: $(cat earlier/file stderr)"
ok "--at reaches back without a warning"

# --- programs -------------------------------------------------------------------------------------------------------

has "S3 keeps one old version" docs/s3 "worse good"
s3 PUT docs/mixed --data-binary one
s3 PUT docs/mixed --data-binary two
s3 DELETE docs/mixed
case $(contents docs/mixed) in
*"bad good") ok "writes through S3 do not shorten the versions of commands" ;;
*) fail "S3 has left '$(contents docs/mixed)'" ;;
esac

# --- a choice -------------------------------------------------------------------------------------------------------

shows docs '.automatic and .versions == 100 and .keep_seconds == 2592000'
must bucket stat docs
grep -q '^keeps  *automatic: old versions for 30d' stdout || fail "bucket stat: $(cat stdout)"
has "one version for one hour is obeyed" exact/put "worse bad"
shows exact '(.automatic | not) and .versions == 1 and .keep_seconds == 3600'
for change in size=1GB versions=2 versions=1 keep=1h; do
    must bucket set exact "$change"
    shows exact '(.automatic | not) and .keep_seconds == 3600'
done
refused 2 'automatic applies to both' "half an automatic retention" "$SHOAL" bucket set exact keep=automatic versions=5
must bucket set exact keep=automatic
shows exact '.automatic and .size_max == 1000000000'
must bucket set exact files=10
shows exact .automatic
must bucket set exact versions=1 keep=1h
ok "a bucket can leave the automatic retention, and return to it"

must bucket set sealed keep=60d
has "a longer time keeps the versions that exist" sealed/put "worse bad good"
must bucket set sealed keep=automatic
has "so does the way back" sealed/put "worse bad good"
must bucket set sealed versions=1 keep=1h
wait_for 120 "a lower limit applies to the versions that exist" has_now sealed/put "worse bad"

must bucket create short versions=2 keep=2h
write text short/file
must sync --folders --bucket-settings short/ docs/
has "a copy of lower settings ends no automatic version" docs/put "worse bad good"
must bucket set docs keep=automatic

must bucket create quota size=10 files=1
write 12345678 quota/file
for text in 23456789 34567890; do
    live
    write "$text" quota/file
done
has "old versions take no quota" quota/file "34567890 23456789 12345678"

# --- erasing --------------------------------------------------------------------------------------------------------

must rm quota/file
refused 4 'rm -r --now' "a bucket with old versions stays" "$SHOAL" bucket rm quota
must rm --now quota/file
has "rm --now erases them, also after a plain rm" quota/file ""
must bucket rm quota

write secret docs/first
must mv docs/first docs/last
must rm --now docs/last
has "rm --now erases only the names that it is given" docs/first secret
must rm --now docs/first
has "the old name of a moved file can be erased too" docs/first ""

for bucket in passed kept; do
    must bucket create "$bucket"
    must key allow program "$bucket" --owner
    write secret "$bucket/file" "$bucket/other"
    must rm "$bucket/file"
done
is_not_empty passed
has "a refused deletion keeps the old versions" passed/file secret
must rm passed/other
s3 DELETE passed
has "a bucket that S3 deletes leaves no old versions" passed/file ""
must bucket set kept keep=1d
must rm kept/other
is_not_empty kept
has "a chosen retention prevents the deletion" kept/file secret
must rm -r --now kept/
s3 DELETE kept

must key allow program --create-buckets
write secret unrecorded/file
must rm unrecorded/file
is_taken() { s3_request PUT unrecorded | grep -q 'still has removed files'; }
wait_for 30 "a key without rights on a name does not get its history" is_taken
has "the history stays" unrecorded/file secret
must rm -r --now unrecorded/
s3 PUT unrecorded

# --- a new master key -----------------------------------------------------------------------------------------------

export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
must sse-key add sse.keys old
must bucket create secret sse=required
write good secret/file secret/folder/gone
live
write bad secret/file
run "$SHOAL" rm -r secret/folder/
must sse-key add sse.keys new
must sse-key use sse.keys new
must sse-key rewrap sse.keys
grep -q '^3 rewrapped' stdout || fail "rewrap: $(cat stdout)"
sed -i '/:old:/d' sse.keys
has "a rewrap includes old versions" secret/file "bad good"
must undo -r secret/folder/
has "and those of removed files" secret/folder/gone good

# --- backup ---------------------------------------------------------------------------------------------------------

must bucket create chosen keep=1d
write first chosen/file && write second chosen/file
write gone docs/gone && must rm docs/gone
must backup saved
found 2 --arcs 8 --capacity 500MiB
export SHOAL_DATA="$work/2"
must restore saved
has "a backup omits automatic versions" docs/put worse
has "also those of removed files" docs/gone ""
has "it has the versions of a chosen retention" chosen/file "second first"
shows docs '.automatic and .keep_seconds == 2592000'
shows exact '(.automatic | not) and .versions == 1 and .keep_seconds == 3600'
ok "a restore brings back each retention"
