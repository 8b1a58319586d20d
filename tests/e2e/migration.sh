#!/bin/sh
# migration.sh: fills a MinIO and a Garage server, runs the commands of cli/manual/migrate.md against each, and checks
# the result with the old keys. Run it by hand, with minio, mc, garage, rclone and aws in PATH.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/isolated.sh"
. "$(dirname "$0")/lib.sh"

for tool in minio mc garage rclone aws unzip; do
    command -v "$tool" >/dev/null || skip "$tool is not installed"
done
SHOAL=$(realpath "$SHOAL")
page=$e2e/../../cli/manual/migrate.md
mkdir "$work/bin" "$work/files"
ln -s "$SHOAL" "$work/bin/shoal"
cd "$work" || exit 1
export PATH="$work/bin:$PATH" HOME="$work" LC_ALL=C.UTF-8 AWS_EC2_METADATA_DISABLED=true
export MINIO_UPDATE=off MINIO_CALLHOME_ENABLE=off MINIO_BROWSER=off GARAGE_CONFIG_FILE="$work/garage.toml"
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

# follow N SERVER: runs the page's blocks in one shell, with a new swarm. It leaves out the block that sets the variables,
# and the subsections for the other server.
follow() {
    export SHOAL_DATA="$work/$1"
    found "$1" --arcs 16 --replicas 1
    start_gateway 3900
    awk -v server="$2" '/^##* / && !inside { other = /^### From / && $3 != server }
        /^```/ { inside = /^```sh/ && blocks++ && !other; next } inside' "$page" >"$work/page.sh"
    bash -e -o pipefail "$work/page.sh" >"$work/page.log" 2>&1 </dev/null || fail "the page's commands for $2"
    [ -z "${VERBOSE:-}" ] || cat "$work/page.log"
    has '.ContentType == "text/html" and .CacheControl == "max-age=60" and .Metadata.colour == "red"' \
        head-object photos --key index.html
    has '.Rules[0].Expiration.Days == 30' get-bucket-lifecycle-configuration photos
    ok "$2: the page's commands copy objects, metadata and lifecycle rules"
}

echo '<p>hello</p>' >files/index.html
echo odd >'files/a b+é%41'
: >files/empty
random_file files/multipart 9000000

# --- MinIO ------------------------------------------------------------------------------------------------------------

export OLD=http://127.0.0.1:9000 AWS_DEFAULT_REGION=us-east-1 AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin
background minio minio server --address 127.0.0.1:9000 "$work/minio"
minio=$!
wait_for 60 "MinIO" curl -fs "$OLD/minio/health/cluster"
quietly mc alias set setup "$OLD" minioadmin minioadmin
quietly mc mb setup/photos setup/history
quietly mc mb --with-lock setup/ledger
quietly mc retention set --default governance 1d setup/ledger
quietly mc version enable setup/history
quietly mc anonymous set download setup/photos/index
quietly mc tag set setup/photos team=web
quietly mc admin user add setup webshop 'old secret/+\1'
quietly mc admin policy attach setup readwrite --user webshop
quietly mc admin user add setup reports reports-secret
quietly mc admin policy attach setup readonly --user reports
quietly mc admin user add setup former former-secret
quietly mc admin user svcacct add setup former --access-key orphan --secret-key orphan-secret
quietly mc admin user disable setup former
quietly mc admin user svcacct add setup webshop --access-key 'a+b/c' --secret-key service-secret
quietly mc cp files/index.html setup/history/page
quietly mc cp files/empty setup/history/page
quietly mc cp files/index.html setup/ledger/
fill
presigned=$(mc share download --json setup/photos/empty | jq -r .share)

follow 1 MinIO
has '.ObjectLockConfiguration.Rule.DefaultRetention.Days == 1' get-object-lock-configuration ledger
has '.Status == "Enabled"' get-bucket-versioning history
has '.TagSet == [{Key: "team", Value: "web"}]' get-bucket-tagging photos
[ "$(shoal 1 key ls --json | jq -c 'map(.access_key)')" = '["a+b/c","minioadmin","reports","webshop"]' ] ||
    fail "the imported keys: $(shoal 1 key ls)"
switch "$minio" 9000
expect 0 "MinIO's user writes" as webshop 'old secret/+\1' "$OLD/photos/new" -T files/index.html
expect 0 "its reader reads" as reports reports-secret "$OLD/photos/multipart"
cmp "$work/stdout" files/multipart || fail "the object differs"
expect 22 "but does not write" as reports reports-secret "$OLD/photos/new" -T files/index.html
expect 0 "its service account gets a rule" shoal 1 key allow key-a-b-c photos
expect 0 "and reads" as a+b/c service-secret "$OLD/photos/new"
expect 0 "its root user lists with mc" mc ls setup/photos
expect 0 "its presigned URL is still valid" curl -fsS "$presigned"
expect 0 "the public prefix is public" curl -fsS "$OLD/photos/index.html"
expect 22 "the rest is private" curl -fsS "$OLD/photos/empty"
stop "$gateway"

# --- Garage -----------------------------------------------------------------------------------------------------------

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
OLD=http://127.0.0.1:4900 AWS_DEFAULT_REGION=garage
AWS_ACCESS_KEY_ID=$(jq -r .accessKeyId app.json) AWS_SECRET_ACCESS_KEY=$(jq -r .secretAccessKey app.json)
reader=$(jq -r .accessKeyId reader.json) reader_secret=$(jq -r .secretAccessKey reader.json)
old s3api put-bucket-cors --bucket photos --cors-configuration '{"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}'
fill

follow 2 Garage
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
