#!/bin/sh
# Made node.tar.xz, store.txt and mounts.txt, with SHOAL set to release 0.4.0.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/../../e2e/lib.sh"
e2e=$(cd "$(dirname "$0")/../../e2e" && pwd)
. "$(dirname "$0")/../../e2e/backup_lib.sh"
. "$(dirname "$0")/../../e2e/tree_lib.sh"
. "$(dirname "$0")/../lib.sh"
. "$(dirname "$0")/lib.sh"

found 1 --arcs 2 --replicas 1

must shoal 1 bucket create home layout=fs versions=5 keep=forever
attach 1
fill_tree
mkdir "$m/work"
mkdir -m 700 "$m/work/closed"
for name in same removed replaced written chmod moved closed/file; do
    echo "$name" >"$m/work/$name"
done
chown -R 12:34 "$m/work/closed"
must put_text 1 home/work/implied/put text --meta colour=red
must shoal 1 snapshot create home first
sleep 2 # The times of the snapshot and of the changes must differ in whole seconds.
rm -r "$m/work/removed" "$m/work/closed"
sed -i s/replaced/edited/ "$m/work/replaced"
echo more >>"$m/work/written"
chmod 600 "$m/work/chmod"
mv "$m/work/moved" "$m/work/renamed"
must shoal 1 snapshot create home second
echo patch | write_at "$m/docs/numbers" 1500000
detach

shoal 1 bucket create --encrypt private versions=5 keep=forever >"$work/recovery-key" || fail "the encrypted bucket"
must put_text 1 private/docs/letter first
must put_text 1 private/docs/letter second --meta colour=blue
must put_text 1 private/empty ''
content_of large 70000 | must shoal 1 put - private/large

must "$SHOAL" sse-key add "$work/sse.keys" first
echo "$S3_SECRET" | must shoal 1 key import --create-buckets fixture
start_gateway 1 503
must s3 PUT sealed
must s3 PUT 'sealed?encryption=' -d '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>'
content_of small 100 | must s3 PUT sealed/small --data-binary @-
content_of large 70000 | must s3 PUT sealed/large --data-binary @-
content_of customer 3000 | must s3_with_customer_key PUT sealed/customer --data-binary @-
content_of plain 100 | must shoal 1 put - sealed/plain
# A second part would need a first one of 5 MiB, and ciphertext does not compress.
upload=$(s3 POST 'sealed/multipart?uploads=' | sed -n 's|.*<UploadId>\(.*\)</UploadId>.*|\1|p')
etag=$(content_of multipart 5000 | s3 PUT "sealed/multipart?partNumber=3&uploadId=$upload" --data-binary @- -w '%header{etag}')
must s3 POST "sealed/multipart?uploadId=$upload" \
    -d "<CompleteMultipartUpload><Part><PartNumber>3</PartNumber><ETag>$etag</ETag></Part></CompleteMultipartUpload>"

must s3 PUT watched
must s3 PUT 'watched?notification=' -d '<NotificationConfiguration><QueueConfiguration>
<Queue>arn:shoal:sqs::hook:webhook</Queue><Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>
</QueueConfiguration></NotificationConfiguration>'
must s3 PUT watched/kept -d text
must put_text 1 watched/removed text
must shoal 1 rm watched/removed
stop_node s3

describe_store 1 >"$compat/0.4.0/store.txt"
describe_mounts 1 >"$compat/0.4.0/mounts.txt"
stop_node 1
pack "$compat/0.4.0/node.tar.xz" 1 keys recovery-key sse.keys
