#!/bin/sh
# migration.sh: fills a Garage server, runs the commands of cli/manual/migrate.md against it, and checks the
# result with the old keys. Run it by hand, with garage, rclone and aws in PATH.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

for tool in garage rclone aws; do
    command -v "$tool" >/dev/null || skip "$tool is not installed"
done
SHOAL=$(realpath "$SHOAL")
page=$e2e/../../cli/manual/migrate.md
mkdir "$work/bin" "$work/files"
ln -s "$SHOAL" "$work/bin/shoal"
cd "$work" || exit 1
export PATH="$work/bin:$PATH" HOME="$work" LC_ALL=C.UTF-8 AWS_EC2_METADATA_DISABLED=true
export GARAGE_CONFIG_FILE="$work/garage.toml"
unset AWS_CA_BUNDLE # rclone 1.60 fails with it
export NEW=http://127.0.0.1:3900

background() { # NAME COMMAND...
    local name=$1
    shift
    "$@" >"$work/$name.log" 2>&1 &
    pids="$pids $!"
}

quietly() { # COMMAND...
    "$@" >"$work/step.log" 2>&1 || fail "$*"
}

as() { # ACCESS_KEY SECRET_KEY URL [CURL-OPTION...]
    local user=$1:$2
    shift 2
    curl -fsS --aws-sigv4 "aws:amz:$AWS_DEFAULT_REGION:s3" --user "$user" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"
}

old() { # AWS-ARGUMENT...
    quietly aws --endpoint-url "$OLD" "$@"
}

has() { # FILTER OPERATION BUCKET [OPTION...]
    local filter=$1 operation=$2
    shift 2
    aws --endpoint-url "$NEW" s3api "$operation" --bucket "$@" | jq -e "$filter" >/dev/null || fail "$operation $*: not $filter"
}

fill() {
    old s3 cp --recursive files s3://photos --cache-control max-age=60 --metadata colour=red
    old s3api put-bucket-lifecycle-configuration --bucket photos --lifecycle-configuration \
        '{"Rules": [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}}]}'
}

start_gateway() { # PORT
    background "gateway-$1" "$SHOAL" s3 --listen "127.0.0.1:$1" --website-listen 127.0.0.1:3902
    gateway=$!
    wait_for 20 "the gateway" curl -fso /dev/null "127.0.0.1:$1/_shoal/health"
}

stop() { # PID
    signal TERM "$1"
    wait "$1"
}

switch() { # OLD_PID OLD_PORT
    stop "$1"
    stop "$gateway"
    start_gateway "$2"
}

# Runs the blocks under "From Garage" in one shell, with a new swarm. It leaves out the block that sets the variables.
follow() {
    export SHOAL_DATA="$work/1"
    found 1 --arcs 16 --replicas 1
    start_gateway 3900
    sed -n '/^## From Garage/,/^## Switch/p' "$page" | awk '/^```/ { inside = /^```sh/ && blocks++; next } inside' >"$work/page.sh"
    bash -e -o pipefail "$work/page.sh" >"$work/page.log" 2>&1 </dev/null || fail "the page's commands"
    [ -z "${VERBOSE:-}" ] || cat "$work/page.log"
    has '.ContentType == "text/html" and .CacheControl == "max-age=60" and .Metadata.colour == "red"' \
        head-object photos --key index.html
    has '.Rules[0].Expiration.Days == 30' get-bucket-lifecycle-configuration photos
    ok "the page's commands copy objects, metadata and lifecycle rules"
}

echo '<p>hello</p>' >files/index.html
echo odd >'files/a b+é%41'
: >files/empty
random_file files/multipart 9000000

cat >"$GARAGE_CONFIG_FILE" <<END
metadata_dir = "$work/garage/meta"
data_dir = "$work/garage/data"
replication_factor = 1
rpc_bind_addr = "127.0.0.1:4901"
rpc_public_addr = "127.0.0.1:4901"
rpc_secret = "$(openssl rand -hex 32)"
[s3_api]
s3_region = "garage"
api_bind_addr = "127.0.0.1:4900"
END
background garage garage server
garage=$!
wait_for 60 "Garage" curl -so /dev/null 127.0.0.1:4900
quietly garage layout assign -z one -c 1G "$(garage node id -q | cut -d @ -f 1)"
quietly garage layout apply --version 1
quietly garage bucket create photos
for name in app reader; do
    garage json-api CreateKey "{\"name\": \"$name\"}" >"$name.json" 2>"$work/step.log" || fail "garage: CreateKey"
done
quietly garage bucket allow photos --key app --read --write --owner
quietly garage bucket website photos --allow
quietly garage key allow app --create-bucket
quietly garage bucket allow photos --key reader --read
export OLD=http://127.0.0.1:4900 AWS_DEFAULT_REGION=garage AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
AWS_ACCESS_KEY_ID=$(jq -r .accessKeyId app.json) AWS_SECRET_ACCESS_KEY=$(jq -r .secretAccessKey app.json)
reader=$(jq -r .accessKeyId reader.json) reader_secret=$(jq -r .secretAccessKey reader.json)
old s3api put-bucket-cors --bucket photos --cors-configuration '{"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}'
fill

follow
has '.CORSRules[0].AllowedMethods == ["GET"]' get-bucket-cors photos
switch "$garage" 4900
expect 0 "Garage's key writes" as "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" "$OLD/photos/new" -T files/index.html
expect 0 "and creates a bucket" as "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" "$OLD/another" -X PUT
expect 0 "its reader reads" as "$reader" "$reader_secret" "$OLD/photos/new"
expect 22 "but does not write" as "$reader" "$reader_secret" "$OLD/photos/new" -T files/index.html
expect 22 "its website is private at first" curl -fsS -H 'Host: photos' 127.0.0.1:3902
old s3api put-bucket-policy --bucket photos --policy \
    '{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}]}'
expect 0 "and works with a policy" curl -fsS -H 'Host: photos' 127.0.0.1:3902
