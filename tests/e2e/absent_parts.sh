#!/bin/sh
# A program without any optional part names what each absent command or option needs.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

while read -r command option library; do
    refused 1 "SHOAL_WITH_$option=ON" "$command names its option" "$SHOAL" -d "$work/1" "$command" --any operand
    grep -qF "$library" "$work/stderr" || fail "$command does not name $library"
    "$SHOAL" help | grep -q "^  shoal $command  *not in this build$" || fail "the overview does not mark $command"
    "$SHOAL" help "$command" | grep -qF "$library" || fail "the help of $command does not name $library"
done <<END
mount MOUNT libfuse3-dev
run JOBS
job JOBS
agent JOBS
s3 S3 libmicrohttpd-dev
key S3 libmicrohttpd-dev
sse-key S3 libmicrohttpd-dev
notifications S3 libmicrohttpd-dev
serve S3 libmicrohttpd-dev
web WEB libjs-chart.js
share WEB libjs-chart.js
etcd ETCD protobuf-c-compiler
dns DNS libldns-dev
END

if unshare --net true 2>/dev/null; then
    refused 2 'SHOAL_WITH_ROUTER=ON.*libminiupnpc-dev' "a node refuses to use a router" \
        unshare --net "$SHOAL" node -d "$work/1" --advertise router
else
    echo 'skip: --advertise router runs only in a network namespace, which needs root'
fi

swarm 1 --arcs 8 --replicas 1
mkdir "$work/source"
echo text >"$work/source/file"
refused 1 SHOAL_WITH_HTTP=ON "a mirror refuses to serve metrics" \
    shoal 1 sync --watch --metrics-listen 127.0.0.1:0 "$work/source" copy/
refused 2 SHOAL_WITH_HTTP=ON "a service refuses an HTTP check" \
    shoal 1 service register web 127.0.0.1:1 --check http://127.0.0.1:1/

# This machine may have the optional libraries, so the compiler's records must show that it read none of them.
ninja -C "$TOOLS" -t deps >"$work/headers"
grep -q '/lmdb\.h$' "$work/headers" || fail "the build has no record of its headers"
! grep -E '/(curl|gnutls|nghttp2|ldns|fuse3|protobuf-c|miniupnpc)/|/include/(microhttpd|expat|archive|natpmp)\.h$' "$work/headers" ||
    fail "the core includes a header of an optional library"
ok "the core needs no optional library"
