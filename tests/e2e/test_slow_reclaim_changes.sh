#!/bin/sh
# A rescue undoes restrictions of files that it keeps. reclaim and the review name them, and their remedies work.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/reclaim_lib.sh
. "$e2e/reclaim_lib.sh"
export XDG_CONFIG_HOME="$work/config"

start_gateway() { # N
    : >"$work/s3.out"
    "$SHOAL" s3 -d "$work/$1" --listen 127.0.0.1:0 >>"$work/s3.out" 2>"$work/s3.log" &
    echo $! >"$work/s3.pid"
    pids="$pids $!"
    await s3
}

s3_put() { # PATH BODY [HEADER]
    curl -sS --fail-with-body --noproxy '*' -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -u "$key" --data-binary "$2" \
        -H x-amz-content-sha256:UNSIGNED-PAYLOAD ${3:+-H "$3"} "$(sed -n 's/^ready: .* //p' "$work/s3.out")/$1" ||
        fail "cannot put $1"
}

store_trees() { # N [OPTION]
    must shoal "$1" sync ${2:+"$2"} "$work/in" tree/
    must shoal "$1" sync "$work/in" flat/
    must shoal "$1" sync "$work/in/folder" sealed/folder/
}

restrict() { # N
    start_gateway "$1"
    s3_put 'docs/public?acl=' '' x-amz-acl:private
    s3_put 'docs/locked?legal-hold=' '<LegalHold><Status>ON</Status></LegalHold>'
    s3_put 'docs/locked?retention=' '<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>'
    s3_put 'docs/locked?tagging=' '<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>'
    stop_node s3
    chmod 700 "$work/in/folder"
    chmod 600 "$work/in/file"
    store_trees "$1"
}

revoke_link() { # N
    expect 0 'the review' shoal "$1" key review
    reports '^share link to docs/public$'
    # shellcheck disable=SC2046 # a command
    must shoal "$1" $(sed -n 's/^  revoke it with: shoal //p' "$work/stdout")
}

swarm 3 --arcs 1
key=$(shoal 1 key new --json app --create-buckets | jq -r '.access_key + ":" + .secret_key')
start_gateway 1
s3_put docs '' x-amz-bucket-object-lock-enabled:true
s3_put docs/public text x-amz-acl:public-read
s3_put docs/locked text
s3_put docs/settled text x-amz-acl:public-read
s3_put 'docs/settled?acl=' '' x-amz-acl:private
stop_node s3
must shoal 1 share docs/public
must shoal 1 bucket create tree layout=fs
mkdir -p "$work/in/folder"
chmod 755 "$work/in/folder"
echo text >"$work/in/file"
chmod 644 "$work/in/file"
must shoal 1 bucket create sealed --encrypt
store_trees 1 --exclude=file # An old version in a file system would be another reason to keep the disk.

# Without node 2, a write needs node 3, which then has all earlier ones.
stop_node 2
must put_text 1 docs/last text
start 2
stop_node 3
restrict 1
revoke_link 1
must shoal 1 backup "$work/backup"
kill_nodes 1 2
start 3
give_up 3 1 2
install -m 644 "$work/in/file" "$work/copy"
must shoal 3 put "$work/copy" tree/file

expect 7 'a disk with lost restrictions' shoal 3 reclaim --yes "$work/1"
reports '^changed file docs/public$' ', a private ACL$' '^changed file tree/folder/$' 'mode 700' 'in the source: 7;' \
    ', a legal hold, compliance retention until 2099-01-01T00:00:00Z, other tags$'
reports '^changed file flat/file$' 'content, mode 600$' '^changed file tree/file$' '^changed file sealed/folder/$'
must shoal 3 backup "$work/backup"
expect 7 'a backup that has run again since' shoal 3 reclaim --yes "$work/backup"
reports '^changed file docs/public$' '^changed file flat/file$' '^changed file tree/folder/$'
restrict 3
expect 0 'the backup has nothing more' shoal 3 reclaim "$work/backup"
expect 0 'they are repeated' shoal 3 reclaim "$work/1"
revoke_link 3
! shoal 3 key review | grep '^share link' || fail 'the link stays'
