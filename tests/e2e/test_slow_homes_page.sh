#!/bin/sh
# Types the sessions of cli/manual/homes.md on three boxes and two laptops, and compares their output. The marker before
# a session names its machines. The third home is behind a carrier's NAT.
# shellcheck disable=SC2015 # 'fail' is meant to run if any of the commands before it fails
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/homes_lib.sh
. "$e2e/homes_lib.sh"

page=$e2e/../../cli/manual/homes.md

# A machine has its own users, services and processes. They end with its first process.
add_machine() { # NAME NAMESPACE
    mkdir -p "$work/$1/home"
    # shellcheck disable=SC2016 # the machine's shell expands them
    ip netns exec "$net-$2" unshare --mount --uts --pid --mount-proc --kill-child sh -ec '
        cp "$SHOAL" "$3/shoal.service" "$3/shoal@.service" "$2/../../cli/packaging/node.conf" "$2/systemctl.sh" "$1"
        for dir in /run /usr/local /var/lib /var/log; do mount -t tmpfs -o mode=755 tmpfs "$dir"; done
        cp -a /etc /run/etc
        mount --bind /run/etc /etc
        rm -rf /etc/shoal /etc/systemd/system/shoal* /etc/machine-id
        openssl rand -hex 16 >/etc/machine-id
        hostname "${1##*/}"
        mkdir -p /etc/systemd/system/multi-user.target.wants /run/systemd/system /run/units /usr/local/bin /usr/local/share/shoal
        cd "$1"
        install "${SHOAL##*/}" /usr/local/bin/shoal
        install systemctl.sh /usr/local/bin/systemctl
        cp shoal.service shoal@.service node.conf /usr/local/share/shoal
        touch booted
        sleep infinity & wait' - "$work/$1" "$e2e" "$TOOLS/packaging" 2>"$work/$1.log" &
    echo $! >"$work/$1/machine"
    pids="$pids $!"
    wait_for 60 "machine $1 boots" test -e "$work/$1/booted"
}

# The test runs as root, and the stand-in for systemctl keeps the journal in a file.
mkdir "$work/bin"
printf '#!/bin/sh\nexec "$@"\n' >"$work/bin/sudo"
printf '#!/bin/sh\nexec cat /run/units/shoal.log\n' >"$work/bin/journalctl"
chmod +x "$work/bin/sudo" "$work/bin/journalctl"

on() { # MACHINE COMMAND...
    local name="$1"
    shift
    nsenter --target "$(pgrep -P "$(cat "$work/$name/machine")")" --mount --uts --pid --net --wdns="$work/$name/home" \
        env HOME="$work/$name/home" PATH="$work/bin:/usr/local/bin:$PATH" SHELL=/bin/sh "$@"
}

masked() { # FILE
    sed -E -e 's/\r$//; s/.*\r//; s/\x1b\[K//g; s/11\.78\.0\./203.0.113./g' -f "$e2e/manual_mask.sed" "$1"
}

is_as_shown() { # MACHINE SESSION
    sed -n 's/^\$ //p' "$2" >"$work/commands"
    on "$1" script -qec "bash -e -o pipefail '$work/commands'" /dev/null </dev/null >"$work/printed"
    grep -v '^\$ ' "$2" | masked - >"$work/shown"
    masked "$work/printed" | diff "$work/shown" - >"$work/difference"
}

# A session that only reads is repeated until it has the output.
type_session() { # MACHINE SESSION
    local seconds=0
    ! grep -qE '^\$ sudo (shoal status|journalctl)' "$2" || seconds=120
    until_true "$seconds" is_as_shown "$1" "$2" || {
        cat "$work/printed" "$work/difference"
        fail "the page shows wrong output for: $(cat "$work/commands")"
    }
    ok "$1: $(head -n 1 "$work/commands")"
}

copy_tickets() { # MACHINE
    find "$work"/*/home -name '*.ticket' ! -path "$work/$1/*" -exec cp -n -t "$work/$1/home" {} +
}

build_home 1 upnp
build_home 2 nat-pmp
build_home 3 nat-pmp pcp upnp carrier
add_to_home l1 1 192.168.1.9 && add_to_home l3 3 192.168.1.9 || fail "no network"
for machine in box1:1 box2:2 box3:3 laptop1:l1 laptop3:l3; do
    add_machine "${machine%:*}" "${machine#*:}"
done
mkdir "$work/laptop1/home/Photos"
random_file "$work/laptop1/home/Photos/beach.jpg" 2000000

mkdir "$work/sessions"
awk -v out="$work/sessions" '
    /^<!-- test: skip test_slow_homes_page.sh types it on / { machines = $(NF - 1) }
    /^```$/ { file = machines = "" }
    file { print >file }
    machines && /^```/ { file = sprintf("%s/%04d.%s", out, NR, machines) }' "$page"
for session in "$work/sessions"/*; do
    for machine in $(echo "${session##*.}" | tr , ' '); do
        copy_tickets "$machine"
        if grep -q '^\$ ' "$session"; then
            type_session "$machine" "$session"
        else
            expect 0 "$machine: $(cat "$session")" on "$machine" sh -e "$session"
        fi
    done
done
cmp "$work/laptop1/home/Photos/beach.jpg" "$work/laptop3/home/Photos/beach.jpg" || fail "the laptops do not share the folder"
! on box1 grep 'Sanitizer\|runtime error:\|check failed' /run/units/shoal.log || fail "the first node reports a defect"
