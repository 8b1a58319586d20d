#!/bin/sh
# The tarball on several systems, which form one swarm: this one, and roots with only BusyBox, with this glibc, and with
# glibc 2.28 if micromamba can install that. Each runs again without the system calls of recent kernels.
#
# ARCS sets the number of arcs (default 4).
# ARM64_TARBALL adds a node under qemu-user; cross.sh sets it. That needs Linux 6.7, for a private binfmt_misc.
# shellcheck shell=dash disable=SC2016 # inner shells expand the variables
build=$(dirname "${SHOAL:?the program to test}")
old_glibc=$build/glibc-2.28
if [ $# -eq 0 ] && [ -x "$build/packaging/launcher/shoal" ] && unshare --net --mount true 2>/dev/null; then
    [ -d "$old_glibc" ] || timeout 300 micromamba create -qy -p "$old_glibc" --no-deps --override-channels -c conda-forge \
        sysroot_linux-64=2.28 || rm -rf "$old_glibc"
    exec unshare --net sh "$0" isolated
fi
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
[ -z "${SANITIZE:-}" ] || skip 'a build with a sanitizer has no tarball'
[ $# -gt 0 ] || skip 'it needs root, and a build of shoal-portable'
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
readelf -d /bin/busybox 2>/dev/null | grep -q 'no dynamic section' || skip 'busybox-static is not installed'
cd "$work" || exit 1
ip link set lo up
unset SSL_CERT_FILE SSL_CERT_DIR LD_LIBRARY_PATH GCONV_PATH LOCPATH
native=$SHOAL

# --- the systems ------------------------------------------------------------------------------------------------------

unpack() { # TARBALL DIRECTORY
    mkdir -p "$2"
    tar -C "$2" --strip-components=1 -xf "$1" || fail "cannot unpack $1"
}

# The certificates are at the path of Red Hat's systems.
make_root() { # NAME
    mkdir -p "$1/bin" "$1/dev" "$1/proc" "$1/old" "$1/opt" "$1/etc/pki/tls/certs" "$1$work"
    cp /bin/busybox "$1/bin"
    chroot "$1" /bin/busybox --install -s /bin
    printf 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n' >"$1/etc/passwd"
    printf 'root:x:0:\nnogroup:x:65534:\n' >"$1/etc/group"
    echo 'nameserver 127.0.0.1' >"$1/etc/resolv.conf"
    cp tls.pem "$1/etc/pki/tls/certs/ca-bundle.crt"
    cat >"$1.sh" <<END
mount --bind "$work/$1" "$work/$1"
cd "$work/$1"
mount --rbind /dev dev
mount --rbind /proc proc
mount --bind "$work" ".$work"
mount --bind "$work/unpacked" opt
pivot_root . old
cd "$work"
PATH=/bin:/opt/bin exec shoal "\$@"
END
}

make_emulator() {
    unpack "$ARM64_TARBALL" arm64
    printf ':arm64:M:18:\\xb7\\x00::%s:' "$(command -v qemu-aarch64)" >arm64/format
    mkdir arm64/binfmt
    cat >arm64.sh <<END
exec unshare --map-root-user --mount sh -ec 'mount -t binfmt_misc none arm64/binfmt
    cat arm64/format >arm64/binfmt/register
    exec arm64/bin/shoal "\$@"' sh "\$@"
END
}

use_system() { # NAME [WRAPPER]: $SHOAL runs there
    SHOAL=$work/shoal-$1
    printf '#!/bin/sh\nexec %s unshare --mount sh -e "%s" "$@"\n' "${2:-}" "$work/$1.sh" >"$SHOAL"
    chmod +x "$SHOAL"
}

# --- the checks -------------------------------------------------------------------------------------------------------

check_files() {
    expect 0 "$title: put, with patterns in UTF-16" "$SHOAL" put -r --exclude-from patterns tree "b/$title/"
    expect 0 "$title: get" "$SHOAL" get -r "b/$title/" "$title.copy"
    [ "$(ls "$title.copy")" = large ] || fail "the pattern has not matched: $(ls "$title.copy")"
    cmp tree/large "$title.copy/large" || fail "the file differs"
}

s3() { # CURL-OPTION...
    curl -fsS --noproxy '*' --cacert tls.pem --aws-sigv4 aws:amz:us-east-1:s3 --user "$secret" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@" "https://127.0.0.1:3900/b/$title.object"
}

check_s3() {
    "$SHOAL" s3 --cert tls.pem --key tls.key >"$title-s3.out" 2>"$title-s3.log" &
    gateway=$!
    pids="$pids $!"
    wait_for 120 "the gateway" grep -qs ^ready: "$title-s3.out"
    expect 0 "$title: S3 over TLS" s3 -T tree/large
    s3 --get | cmp - tree/large || fail "the object differs"
    [ "$(cat "/proc/$gateway/comm")" = shoal ] || fail "the process has another name"
}

check_system_libraries() {
    ! grep -E '/lib/shoal/(glibc|fallback)/' "/proc/$gateway/maps" || fail "the system's libraries are not preferred"
}

dns_responds() {
    dig -r @127.0.0.1 -p 8600 +short 7f000001.addr.shoal | grep -qx 127.0.0.1
}

etcd_responds() {
    curl -fs --noproxy '*' -o /dev/null http://127.0.0.1:2379/health
}

check_gateway() { # COMMAND
    "$SHOAL" "$1" >"$title-$1.log" 2>&1 &
    pids="$pids $!"
    wait_for 120 "the $1 gateway" "$1_responds"
    signal TERM $!
    wait $! || fail "the $1 gateway has failed"
    ok "$title: the $1 gateway"
}

is_passing() {
    "$native" service resolve "$title" >/dev/null 2>&1
}

check_https_client() {
    "$SHOAL" service register "$title" 127.0.0.1:3900 --foreground --every 200ms --check-timeout 20s \
        --check https://gateway.test:3900/_shoal/health >"$title-check.log" 2>&1 &
    pids="$pids $!"
    wait_for 120 "an HTTPS check" is_passing
    signal TERM $!
    wait $!
    ok "$title: DNS and the system's certificates"
}

has_restarted() {
    [ "$(grep -c ^ready: "$title.out")" -eq 2 ]
}

# An agent must start runners of its own release, even after an upgrade has replaced the program.
check_jobs() {
    expect 0 "$title: a child process" "$SHOAL" lock "$title" -- env
    ! grep -E '^(LD_LIBRARY_PATH|GCONV_PATH|LOCPATH)=' stdout || fail "a child process inherits the tarball's paths"
    start_agent "$title"
    signal USR2 "$(agent_pid "$title")"
    wait_for 120 "the agent restarts" has_restarted
    mv unpacked/lib/shoal/shoal unpacked/lib/shoal/replaced
    expect 0 "$title: a job" timeout 120 "$native" run -- id -un </dev/null
    prints 'nobody\n'
    mv unpacked/lib/shoal/replaced unpacked/lib/shoal/shoal
    stop_agents
}

check_system() { # NAME TITLE
    title=$2
    export SHOAL_DATA="$work/$title-node"
    start "$title-node" --join "$("$native" invite -d 1)" --capacity 1GB # an emulator maps a whole disk slowly
    check_files
    check_gateway dns
    check_gateway etcd
    check_s3
    case $1 in
    host) check_system_libraries ;;
    busybox | minimal | glibc) check_https_client ;;
    esac
    signal TERM "$gateway"
    wait "$gateway" || fail "the gateway has failed"
    [ "$1" = arm64 ] || check_jobs # its namespace has no second user
}

# --- the swarm --------------------------------------------------------------------------------------------------------

expect 0 "packing" cpack --config "$build/packaging/cpack.cmake" -G TGZ -B "$work/packed"
unpack packed/*.tar.gz unpacked
expect 0 "a certificate" openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=gateway.test \
    -addext subjectAltName=DNS:gateway.test,IP:127.0.0.1 -keyout tls.key -out tls.pem
dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --local=/test/ --host-record=gateway.test,127.0.0.1 2>dns.log &
pids="$pids $!"
mkdir tree
random_file tree/large 1500000
echo excluded >tree/Köln
echo 'K?ln' | iconv -t UTF-16 >patterns

systems='host busybox minimal'
ln -s unpacked/bin/shoal link
echo 'exec ./link "$@"' >host.sh
make_root busybox
make_root minimal
{ dpkg-query --listfiles "libc6:$(dpkg --print-architecture)" |
    grep -E '/(ld-.*|lib[cm]\.so\.6|libresolv.*|UTF-16\.so|gconv-modules)$' &&
    echo /usr/lib/locale/C.utf8/LC_CTYPE; } | xargs cp -L --parents -t minimal || fail "cannot copy the system's glibc"
if [ -d "$old_glibc" ]; then
    systems="$systems glibc"
    make_root glibc
    mkdir glibc/lib64
    cp -a "$old_glibc"/x86_64-conda-linux-gnu/sysroot/lib64/*.so* glibc/lib64 || fail "cannot copy glibc 2.28"
    printf 'passwd: compat\ngroup: compat\nhosts: files dns\n' >glibc/etc/nsswitch.conf
else
    echo 'skipped: glibc 2.28 needs micromamba'
fi
if [ -n "${ARM64_TARBALL:-}" ]; then
    systems="$systems arm64"
    make_emulator
fi

found 1 --arcs "${ARCS:-4}"
secret=$(shoal 1 key --json new tester | jq -r '"\(.access_key):\(.secret_key)"')
expect 0 "an S3 key" shoal 1 key allow tester b --owner
for system in $systems; do
    use_system "$system"
    check_system "$system" "$system-new-kernel"
    use_system "$system" "$TOOLS/without_syscalls"
    check_system "$system" "$system-old-kernel"
done

cp -al unpacked/. busybox/opt
expect 0 "a root without /proc" chroot busybox /opt/bin/shoal version
cp unpacked/bin/shoal busybox/bin
refused 1 'side by side' "the launcher alone" busybox/bin/shoal version
