#!/bin/sh
# The outputs of jobs follow the server-side encryption of their buckets, also while they are staged.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2016 # the jobs' shells expand their variables
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
export SHOAL_DATA="$work/1"
cd "$work" || exit 1
exec </dev/null

found 1 --arcs 4
expect 0 "a master key" "$SHOAL" sse-key add sse.keys first
expect 0 "a bucket with a default" "$SHOAL" bucket create usual sse=default
expect 0 "a file system with a default" "$SHOAL" bucket create tree sse=default layout=fs
expect 0 "a bucket that refuses plain text" "$SHOAL" bucket create strict sse=required
start_agent keyless
export SHOAL_S3_SSE_KEYS_FILE="$work/sse.keys"
start_agent keyed

# The swarm stores each command, so the text comes from a file.
echo 'this text must not reach a node' >"$shared/secret"
chmod 644 "$shared/secret"

write_file() { # AGENT NAME
    "$SHOAL" run --on "$1" --out "$2" -- cp "$shared/secret" "$2"
}

write_directory() { # AGENT NAME/
    "$SHOAL" run --on "$1" --out "$2" -- sh -c 'cd "$2" && mkdir sub empty && cp "$1" sub/file && ln -s sub/file link' \
        sh "$shared/secret" "$2"
}

must_be_encrypted() { # NAME
    [ "$(stat_json 1 "$1" .encryption)" = SSE-S3 ] || fail "$1 is plain text"
    must_be_same 1 "$1" "$shared/secret"
}

secret_is_on_node() {
    grep -rqFf "$shared/secret" -D skip "$work/1"
}

for bucket in usual tree strict; do
    ! write_file keyless "$bucket/file" 2>stderr || fail "$bucket accepts a plain output"
    complains 'start the agent with SHOAL_S3_SSE_KEYS_FILE'
    ! write_directory keyless "$bucket/directory/" 2>stderr || fail "$bucket accepts a plain directory"
done
! secret_is_on_node || fail "a refused output has reached the node's disk"
expect 0 "an empty output needs no key" "$SHOAL" run --on keyless --out strict/empty -- touch strict/empty

for bucket in usual tree strict; do
    expect 0 "a file into $bucket" write_file keyed "$bucket/file"
    [ ! -s stderr ] || fail "an encrypted output gives a warning: $(cat stderr)"
    must_be_encrypted "$bucket/file"
    expect 0 "a directory into $bucket" write_directory keyed "$bucket/directory/"
    must_be_encrypted "$bucket/directory/sub/file"
    expect 0 "it can be read" "$SHOAL" sync --back "copy-$bucket" "$bucket/directory/"
    [ "$(readlink "copy-$bucket/link")" = sub/file ] || fail "the link in $bucket is lost"
done
expect 0 "the default ends" "$SHOAL" bucket set strict sse=off
expect 0 "an output replaces an encrypted object" write_file keyed strict/file
must_be_encrypted strict/file
! secret_is_on_node || fail "an output has reached the node's disk as plain text"

expect 0 "an output into an ordinary bucket" write_file keyed ordinary/file
[ "$(stat_json 1 ordinary/file .encryption)" = null ] || fail "it is encrypted without a rule"
secret_is_on_node || fail "the search does not find plain text"
stop_agents
