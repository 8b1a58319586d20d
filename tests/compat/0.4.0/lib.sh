# Shared by make.sh and the tests of this set. Source it after tests/compat/lib.sh. The keys protect only this fixture.
# shellcheck shell=dash disable=SC2154,SC2034 # Variables are shared with those scripts.
export SHOAL_BUCKET_KEYS="$work/keys"
S3_SECRET=the-secret-of-the-fixture

content_of() { # NAME SIZE
    yes "a line of $1" | head -c "$2"
}

# start_gateway N STATUS: serves S3 at $endpoint. Its webhook responds with STATUS, and logs to $work/events.
start_gateway() {
    /usr/bin/python3 "$compat/0.4.0/webhook.py" "$2" >"$work/events" 2>"$work/webhook.log" &
    pids="$pids $!"
    wait_for 60 "the webhook" grep -qs ^http "$work/events"
    "$SHOAL" s3 -d "$work/$1" --listen 127.0.0.1:0 --sse-keys-file "$work/sse.keys" \
        --webhook "hook=$(head -n 1 "$work/events")" >"$work/s3.out" 2>>"$work/s3.log" &
    echo $! >"$work/s3.pid"
    pids="$pids $!"
    wait_for 60 "the gateway" grep -qs ^ready: "$work/s3.out"
    endpoint=$(grep -o 'http://[0-9.:]*' "$work/s3.out")
}

s3() { # METHOD PATH [CURL-OPTION...]
    local method=$1 path=$2
    shift 2
    curl -sS --fail-with-body --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "fixture:$S3_SECRET" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X "$method" "$@" "$endpoint/$path"
}

s3_with_customer_key() {
    s3 "$@" -H 'x-amz-server-side-encryption-customer-algorithm: AES256' \
        -H 'x-amz-server-side-encryption-customer-key: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=' \
        -H 'x-amz-server-side-encryption-customer-key-md5: hRasmdxgYDKV3nvbahU1MA=='
}

# describe_versions N PREFIX: prints the current and the old versions.
describe_versions() {
    local name version
    shoal "$1" ls -r --versions --json "$2" | jq -r '.[] | "\(.version) \(.name)"' | while read -r version name; do
        shoal "$1" stat --json --version "$version" "$name" | jq -c '{name, version, size, modified, mode, meta}'
        case $name in
        */) ;;
        *) shoal "$1" get --version "$version" "$name" - | cksum ;;
        esac
    done
}

describe_store() { # N
    describe_versions "$1" private/
    describe_versions "$1" home/work/
    shoal "$1" snapshot --json ls home | jq -c '.[] | {name, created, files, size}'
}

# describe_mounts N: prints the file system and its snapshots. It needs tests/e2e/tree_lib.sh.
describe_mounts() {
    local option
    for option in --snapshot=first --snapshot=second -oro; do
        attach "$1" "$option"
        echo "$option"
        describe_tree "$m"
        detach
    done
}
