#!/bin/sh
# All nodes boot in 1970, and then five years ahead. No kept version expires, and no lock ends.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

library=$(find /usr/lib* -name libfaketimeMT.so.1 2>/dev/null | head -n 1)
[ -n "$library" ] || fail "libfaketime is not installed"
ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0

boot_all() { # OFFSET
    local real="$SHOAL" n
    kill_nodes 1 2 3
    cat >"$work/clocked" <<EOF
#!/bin/sh
LD_PRELOAD=$library FAKETIME=$1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \\
    exec "$real" "\$@"
EOF
    chmod +x "$work/clocked"
    SHOAL=$work/clocked
    for n in 1 2 3; do
        launch "$n"
    done
    SHOAL=$real
    await 1 2 3
    await_healthy 1 3
}

store() { # NAME
    put 1 "$work/file" "$1" || fail "$1 cannot be stored"
}

# A put also drops the expired versions of its name.
expect_nothing_lost() { # WHEN
    store kept/a
    expect 0 "the first version is kept $1" shoal 1 get --version "$first" kept/a -
    refused 1 "object lock protects" "the lock holds $1" shoal 1 rm --now locked/a
}

swarm 3 --arcs 16
random_file "$work/file" 100
expect 0 "a bucket that keeps versions" shoal 1 bucket create kept versions=20 keep=30d
expect 0 "a bucket that locks them" shoal 1 bucket create locked object-lock=compliance:1y
store kept/a
first=$(shoal 1 stat --json kept/a | jq -r .version)
store kept/a

boot_all "-$(($(date +%s) / 86400 - 1))d"
expect 7 "status is degraded in 1970" shoal 1 status
grep -q "behind the swarm's last known date" "$work/stdout" || fail "status does not report the clocks"
store locked/a
expect_nothing_lost "in 1970"

boot_all +0
! shoal 1 status | grep clocks || fail "status still reports the corrected clocks"
expect_nothing_lost "after the correction"

boot_all +5y
expect_nothing_lost "five years ahead"
