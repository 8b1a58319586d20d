# The gateway, for make.sh and the test of its fixture. Source lib.sh first.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work

serve_s3() { # N [VARIABLE=VALUE...]: runs the stopped node with a gateway
    local n=$1
    shift
    : >"$work/$n.out"
    env SHOAL_DATA="$work/$n" SHOAL_LISTEN=127.0.0.1:0 SHOAL_S3_LISTEN=127.0.0.1:0 SHOAL_WEB_LISTEN=off SHOAL_PROBE_LISTEN=off \
        SHOAL_ACCESS_KEY=admin SHOAL_SECRET_KEY=admin-secret "$@" "$SHOAL" serve </dev/null >"$work/$n.out" 2>"$work/$n.log" &
    echo $! >"$work/$n.pid"
    pids="$pids $!"
    wait_for 120 "serve $n is ready" grep -q '^serving:' "$work/$n.out"
    gateway=$(sed -n 's/^ready: S3 gateway at //p' "$work/$n.out")
}

s3_gives() { # STATUS ACCESS-KEY PATH [CURL-ARGUMENT...]: an empty key is anonymous
    local wanted=$1 key=$2 path=$3 found
    shift 3
    [ -z "$key" ] ||
        set -- --aws-sigv4 aws:amz:us-east-1:s3 --user "$key:$key-secret" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
    found=$(curl -s --noproxy '*' --max-time 60 -o "$work/body" -w '%{http_code}' "$@" "$gateway$path")
    [ "$found" = "$wanted" ] || fail "the key '$key' gets $found for $path: $(cat "$work/body")"
}
