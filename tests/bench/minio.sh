# Runs MinIO for s3.sh and versus.sh, which also read lib.sh.
# shellcheck shell=sh disable=SC2154 # $dir is set by lib.sh
MINIO_PORT=19001
MINIO_ADDRESS=192.0.2.1 # in a container, MinIO refuses peers at 127.0.0.1

# Restarts the script in a network namespace of its own, where ports are free and no server can reach the internet.
isolate() { # ARGUMENT...
    if [ -z "${SHOAL_BENCH_ISOLATED:-}" ]; then
        SHOAL_BENCH_ISOLATED=1 exec unshare --map-root-user --net sh "$0" "$@"
    fi
    ip link set lo up
    ip address add "$MINIO_ADDRESS" dev lo
}

# Starts three servers in $dir, with two data shards and one of parity. They use the keys in the AWS_ variables.
minio_start() {
    for n in 1 2 3; do
        background "$n" env HOME="$dir" MINIO_ROOT_USER="$AWS_ACCESS_KEY_ID" MINIO_ROOT_PASSWORD="$AWS_SECRET_ACCESS_KEY" \
            MINIO_UPDATE=off MINIO_BROWSER=off MINIO_CALLHOME_ENABLE=off MINIO_CI_CD=1 \
            minio server --quiet --address ":$((MINIO_PORT + n - 1))" \
            "http://$MINIO_ADDRESS:$MINIO_PORT$dir/1" "http://$MINIO_ADDRESS:$((MINIO_PORT + 1))$dir/2" \
            "http://$MINIO_ADDRESS:$((MINIO_PORT + 2))$dir/3"
    done
}
