#!/bin/sh
# distribution.sh SUITE [USER]: runs the README's two commands, and then the tests of the HTTP gateways, in a bare root of
# a Debian suite such as trixie. With USER, they run as a new user who has sudo. It tests the committed HEAD, and needs root.
# It prints the CPU time of each command. KEEP=1 keeps the root.
set -eu
[ "$(id -u)" -eq 0 ] || exec sudo sh "$0" "$@"
suite=$1
user=${2:-root}
top=$(cd "$(dirname "$0")/.." && pwd)
# shellcheck disable=SC2016 # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
root=$(mktemp -d "${TMPDIR:-/var/tmp}/shoal-$suite.XXXXXX")
trap '[ -n "${KEEP:-}" ] || rm -rf --one-file-system "$root"' EXIT
trap 'exit 130' HUP INT TERM

# The mounts and the processes end with the command. The network is the host's, for apt and pip.
in_root() { # COMMAND...
    # shellcheck disable=SC2016 # expanded by the inner shell
    unshare --mount --pid --fork --kill-child sh -ec '
        mount --bind "$0" "$0"
        cd "$0"
        mount -t proc proc proc
        mount --rbind /dev dev
        mount --rbind /sys sys
        pivot_root . mnt
        umount --lazy /mnt
        env -i PATH=/usr/sbin:/usr/bin "$@" &
        wait $!' "$root" "$@"
}

step() { # COMMAND
    echo "== $suite, as $user: $1"
    in_root runuser -l "$user" -c "cd /shoal; TIMEFORMAT='== $suite: %0U s user, %0S s system, %0R s elapsed'; time ($1)"
}

chmod 755 "$root"
debootstrap --variant=minbase "$suite" "$root" ${mirror:+"$mirror"}
# The root reaches package servers as the host does.
apt-config dump Acquire::http::Proxy Acquire::https::Proxy >"$root/etc/apt/apt.conf.d/proxy"
cp /etc/ssl/certs/ca-certificates.crt "$root/etc/host-certificates.crt"
printf '[global]\ncert = /etc/host-certificates.crt\n' >"$root/etc/pip.conf"
git -c safe.directory="$top" -C "$top" archive --prefix=shoal/ HEAD | tar -x -C "$root"

if [ "$user" != root ]; then
    in_root apt-get install -y -q --no-install-recommends sudo passwd
    in_root useradd --create-home --shell /bin/bash "$user"
    in_root chown -R "$user:" /shoal
    echo "$user ALL=(ALL) NOPASSWD: ALL" >"$root/etc/sudoers.d/$user"
fi

step 'sh cli/quickstart.sh && sh cli/quickstart.sh stop'
step 'sh tests/run.sh'
step 'sh tests/run.sh http'
