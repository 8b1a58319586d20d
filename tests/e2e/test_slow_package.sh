#!/bin/sh
# Installation on a bare Debian 12 under real systemd, in containers without a network: from a git clone, from the
# tarball and from the Debian package. All three are built from the committed HEAD. Nothing is installed on the host.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

top=$(cd "$e2e/../.." && pwd)
[ -z "${SANITIZE:-}" ] || skip "it builds and tests a release program of its own, which has no sanitizer"
[ "$(id -u)" -eq 0 ] || skip "debootstrap and containers need root"
for tool in debootstrap systemd-nspawn nsenter pgrep ip git dig curl; do
    command -v "$tool" >/dev/null || skip "$tool is not installed"
done
git -C "$top" rev-parse HEAD >/dev/null 2>&1 || skip "the sources are not a git repository"
# shellcheck disable=SC2016 # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
[ -n "$mirror" ] || skip "apt has no Debian mirror"
# shellcheck source=tests/e2e/homes_lib.sh
. "$e2e/homes_lib.sh"

# The list in cli/manual/install.md, so that the page is tested too.
build_packages=$(sed -n '/^sudo apt install build-essential/,/[^\\]$/p' "$top/cli/manual/install.md" |
    sed 's/^sudo apt install//; s/\\$//')
root=$work/root
container=
init=

# --- containers -----------------------------------------------------------------------------------------------------

quietly() { # WHAT COMMAND...
    what=$1
    shift
    "$@" >"$work/step.log" 2>&1 || fail "$what"
}

# Runs a shell command in a tree that is not booted, with the host's network, for apt.
in_tree() { # TREE COMMAND
    systemd-nspawn -q --register=no --keep-unit --pipe -D "$1" -E DEBIAN_FRONTEND=noninteractive sh -ec "$2" </dev/null
}

as_root() { # COMMAND
    nsenter -t "$init" -a env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin HOME=/root sh -ec "$1"
}

as_user() { # USER COMMAND
    as_root "runuser -l $1 -c 'set -e; $2'"
}

booted() {
    gone "$container" && skip "this machine cannot boot a container: $(tail -n 1 "$work/container.log")"
    init=$(pgrep -P "$container" -x systemd) && as_root 'systemctl is-active multi-user.target' >/dev/null 2>&1
}

boot() { # [NETWORK_OPTION]
    systemd-nspawn -q --register=no --keep-unit "${1:---private-network}" --console=read-only -b -D "$root" \
        </dev/null >"$work/container.log" 2>&1 &
    container=$!
    wait_for 120 "systemd boots" booted
}

power_off() {
    [ -n "$container" ] || return 0
    signal TERM "$container"
    wait "$container"
    container=
}

# The container must be gone before at_exit waits for this shell's children.
power_off_and_exit() {
    result=$?
    power_off
    (exit "$result")
    at_exit
}
trap power_off_and_exit EXIT

new_machine() {
    power_off
    rm -rf "$root"
    cp -a "$work/base" "$root"
    cp -a "$work/builder/out" "$root/out"
}

put_and_get() { # WHAT
    as_root 'useradd -m -G shoal alice'
    expect 0 "$1: a member of the group puts and gets without -d" \
        as_user alice 'head -c 3000000 /dev/urandom >file; shoal put file kept; shoal get kept copy; cmp file copy'
}

still_there() { # WHAT
    expect 0 "$1" as_user alice 'shoal get kept - | cmp - file'
}

unit_has() { # UNIT PROPERTY VALUE
    [ "$(as_root "systemctl show --value -p $2 $1")" = "$3" ]
}

# The container moves into a home, whose router has one protocol after the other.
check_router() { # WHAT
    power_off
    boot --network-namespace-path="/run/netns/$net-1"
    expect 0 "$1: setup takes --advertise router" as_root 'shoal setup --advertise router; systemctl stop shoal'
    for protocol in nat-pmp pcp upnp; do
        echo "$protocol" >"$work/home1.features"
        restart_router 1
        as_root 'systemctl start shoal' || fail "$1: the node does not start"
        wait_for 60 "$1: the sandboxed node maps a port by $protocol" maps 1 '7440 192.168.1.2:7440'
        as_root 'systemctl stop shoal'
        maps 1 '' || fail "$1: a stop leaves the mapping of $protocol"
        unit_has shoal Result success || fail "$1: the node does not stop cleanly"
    done
    ok "$1: the sandboxed node opens and closes a port of the router"
}

has_restarted_often() { # USER
    [ "$(as_user "$1" 'systemctl --user show --value -p NRestarts shoal')" -gt 40 ]
}

build_home 1

# --- build ----------------------------------------------------------------------------------------------------------

quietly "debootstrap" debootstrap --variant=minbase --include=systemd,systemd-sysv bookworm "$work/base" "$mirror"
apt-config dump Acquire::http::Proxy Acquire::https::Proxy >"$work/base/etc/apt/apt.conf.d/proxy"
cp -a "$work/base" "$work/builder"
git clone -q "file://$top" "$work/builder/src" || fail "git clone"
quietly "the build" in_tree "$work/builder" "
    apt-get update
    apt-get install -y --no-install-recommends $(echo "$build_packages" | xargs)
    cd /src
    cmake --preset release
    cmake --build build/release --target package
    mkdir /out
    mv build/release/shoal_*.deb /out/first.deb
    mv build/release/shoal-*.tar.gz /out/shoal.tar.gz
    cmake --preset release -DSHOAL_PACKAGE_REVISION=+next
    cmake --build build/release --target package
    mv build/release/shoal_*.deb /out/next.deb
    cmake --install build/release"
ok "a git clone builds the package and the tarball without test libraries"

# --- from source, and from the tarball --------------------------------------------------------------------------------

root=$work/builder
boot
expect 0 "cmake --install: setup founds a swarm" as_root 'shoal setup --arcs 16'
put_and_get "cmake --install"
root=$work/root

new_machine
quietly "unpacking the tarball" in_tree "$root" 'tar -C /usr/local --strip-components=1 -xf /out/shoal.tar.gz'
in_tree "$root" 'ldd /usr/local/lib/shoal/shoal' >"$work/ldd" || fail "ldd"
! grep '=>' "$work/ldd" | grep -vE 'lib(c|m|resolv)\.so|=> /usr/local/' || fail "the tarball needs more than the C library"
expect 0 "without systemd, setup prepares the node" in_tree "$root" 'shoal setup --arcs 16'
grep -q 'runuser -u shoal' "$work/stdout" || fail "setup does not print the command that starts the node"
boot
nsenter -t "$init" -n sh -ec 'ip link add v0 type veth peer name v1; ip addr add 192.0.2.7/24 dev v0
    ip link set v0 up; ip link set v1 up' || fail "adding a network interface"
expect 0 "tarball: setup starts the node" as_root 'shoal setup'
unit_has shoal StatusText "$(sed -n 's/^Node 1 \(of swarm [0-9a-f]*\).*/node 1 \1/p' "$work/stdout") at 192.0.2.7:7440" ||
    fail "the sandboxed node does not find the machine's address"
put_and_get "tarball"

power_off
quietly "installing logind's packages" in_tree "$root" 'apt-get update; apt-get install -y --no-install-recommends dbus libpam-systemd'
boot
as_root 'systemctl disable --now shoal; useradd -m carol; loginctl enable-linger carol'
expect 0 "a user enables the user unit" as_user carol \
    'shoal init --arcs 1; systemctl --user enable --now shoal; echo text | shoal put - kept'
power_off
boot
wait_for 60 "the user's node starts without a login" as_root 'shoal cat -d /home/carol/.local/share/shoal kept'
as_user carol 'mkdir .config/systemd/user/shoal.service.d; echo listen = 192.0.2.8:7440 >.config/shoal/node.conf
    printf "[Service]\nRestartSec=10ms\n" >.config/systemd/user/shoal.service.d/hurry.conf
    systemctl --user daemon-reload; systemctl --user restart --no-block shoal' || fail "configuring the user's node"
wait_for 120 "the user unit keeps waiting for its address" has_restarted_often carol
nsenter -t "$init" -n ip addr add 192.0.2.8/32 dev lo
wait_for 60 "the user's node starts when its address arrives" as_root 'shoal cat -d /home/carol/.local/share/shoal kept'
as_root 'loginctl disable-linger carol'
check_router tarball

# --- the package ----------------------------------------------------------------------------------------------------

new_machine
quietly "downloading the dependencies" in_tree "$root" \
    'apt-get update; apt-get install -y --no-install-recommends --download-only /out/first.deb'
boot
quietly "installing the package" as_root 'apt-get install -y --no-install-recommends /out/first.deb'
for file in man/man1/shoal.1.gz bash-completion/completions/shoal zsh/vendor-completions/_shoal \
    fish/vendor_completions.d/shoal.fish doc/shoal/manual/install.md doc/shoal/copyright; do
    [ -s "$root/usr/share/$file" ] || fail "the package lacks $file"
done
[ -x "$root/usr/sbin/mount.shoal" ] || fail "the package lacks mount.shoal"
expect 0 "installing founds and starts nothing" as_root '[ ! -e /var/lib/shoal ]; ! systemctl is-active shoal'
as_root 'systemctl start shoal' 2>/dev/null && fail "the service starts without a node"
unit_has shoal ActiveState failed || fail "a service without a node is restarted"

expect 0 "setup founds a swarm" as_root 'shoal setup --arcs 16 --zone attic'
grep -q 'Open TCP port 7440' "$work/stdout" || fail "setup does not name the port"
put_and_get "package"
pid=$(as_root 'systemctl show --value -p MainPID shoal')
expect 0 "setup can be repeated" as_root 'shoal setup --arcs 16 --zone attic'
unit_has shoal MainPID "$pid" || fail "the second setup restarted the node"
expect 0 "the S3 gateway starts" as_root 'systemctl start shoal-s3'
wait_for 20 "the sandboxed gateway reaches the node" as_root "bash -c 'exec 3<>/dev/tcp/127.0.0.1/3900
    printf \"GET /_shoal/health HTTP/1.0\\r\\n\\r\\n\" >&3; grep -qx ok <&3'"
expect 0 "the S3 gateway stops" as_root 'systemctl stop shoal-s3'
unit_has shoal-s3 Result success || fail "the S3 gateway does not stop cleanly"
expect 0 "the DNS gateway starts" as_root "echo 'DNS_OPTIONS=--listen 127.0.0.1:53' >>/etc/shoal/dns.conf
    shoal kv put service/web 10.0.0.1:80 '{\"state\":\"passing\"}'; systemctl start shoal-dns"
wait_for 20 "the sandboxed DNS gateway has the list" \
    nsenter -t "$init" -n sh -c 'dig -r @127.0.0.1 +short web.service.shoal | grep -qx 10.0.0.1'
expect 0 "the DNS gateway stops" as_root 'systemctl stop shoal-dns'
unit_has shoal-dns Result success || fail "the DNS gateway does not stop cleanly"
expect 0 "the etcd gateway starts" as_root 'systemctl start shoal-etcd'
wait_for 20 "the sandboxed etcd gateway reaches the node" \
    nsenter -t "$init" -n curl -fs --noproxy '*' -o /dev/null http://127.0.0.1:2379/health
expect 0 "the etcd gateway stops" as_root 'systemctl stop shoal-etcd'
unit_has shoal-etcd Result success || fail "the etcd gateway does not stop cleanly"
as_user alice 'shoal job key >trusted-keys' 2>/dev/null || fail "job key"
expect 0 "the agent starts" as_root 'install -m 644 ~alice/trusted-keys /etc/shoal; systemctl start shoal-agent'
expect 0 "a job runs as the package's user" as_user alice 'shoal run -- id -un </dev/null | grep -x shoal-jobs'
expect 0 "the agent stops" as_root 'systemctl stop shoal-agent; rm /etc/shoal/trusted-keys'
unit_has shoal-agent Result success || fail "the agent does not stop cleanly"
expect 0 "the dashboard starts" as_root 'systemctl start shoal-web'
expect 0 "the sandboxed dashboard accepts a token" as_root "bash -c 'exec 3<>/dev/tcp/127.0.0.1/3901
    printf \"GET /api/overview HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n\r\n\" \$(shoal web token) >&3
    grep -q verdict <&3'"
expect 0 "the dashboard stops" as_root 'systemctl stop shoal-web'
unit_has shoal-web Result success || fail "the dashboard does not stop cleanly"
[ -s "$root/usr/lib/systemd/user/shoal.service" ] || fail "the package lacks the user unit of a node"
[ -s "$root/usr/lib/systemd/user/shoal-sync@.service" ] || fail "the package lacks the user unit of a two-way sync"
expect 0 "the timer of a backup starts" as_root 'install -d -o alice /srv/backup
    echo BACKUP_OPTIONS=--keep 30 /srv/backup/swarm >/etc/shoal/backup-alice.conf
    systemctl enable --now shoal-backup@alice.timer; systemctl start shoal-backup@alice'
wait_for 60 "the backup ends" unit_has shoal-backup@alice ActiveState inactive # 'start --wait' needs D-Bus
expect 0 "its user restores from the sandboxed backup" as_user alice 'shoal restore --to saved /srv/backup/swarm; cmp file saved/default/kept'

# shellcheck disable=SC2016 # the shell in the container expands it
expect 0 "a member can read no file of the node" as_user alice \
    'cd /var/lib/shoal; for f in . identity log meta chunks settings; do test ! -r $f; test ! -w $f; done'
as_root 'useradd -m bob'
refused 1 'usermod -aG shoal' "a user outside the group" as_user bob 'shoal ls'
refused 1 'needs root' "setup without root" as_user bob 'shoal setup'
refused 5 'alice/.local/share/shoal' "a user's own node comes first" as_user alice 'shoal init --arcs 1; shoal ls'
as_user alice 'rm -r .local/share/shoal'
refused 1 'already has a node' "a second directory for the same service" as_root 'shoal setup -d /srv/other'

second="shoal setup --instance b --listen 127.0.0.1:7441 -d '/home/disk 2/shoal'"
ticket=$(as_root 'shoal invite')
as_root 'systemctl kill --signal STOP shoal'
expect 124 "a join is interrupted" as_root "timeout --foreground 3 $second --join $ticket"
as_root 'systemctl kill --signal CONT shoal; systemctl stop shoal'
wait_for 20 "the joining node ends with setup" as_root 'flock -n "/home/disk 2/shoal/lock" true'
refused 5 'systemctl start shoal' "a stopped system node" as_user alice 'shoal ls'
expect 1 "a join fails" as_root "$second --join $ticket"
refused 1 'not finished joining' "setup does not found over an unfinished join" as_root "$second"
as_root 'mv /var/lib/shoal /var/lib/away'
refused 1 'mount its disk' "setup does not found where a node is missing" as_root 'shoal setup'
as_root 'mv /var/lib/away /var/lib/shoal; systemctl start shoal'
expect 0 "an instance on another disk joins at the third try" as_root "echo $ticket | $second --join -"
! grep -rqsF "$ticket" "$root/etc" "$root/var" "$root/home" || fail "the ticket is on disk"
expect 0 "the instance serves the same file" as_user alice 'shoal get -d "/home/disk 2/shoal" kept - | cmp - file'
expect 0 "a third node founds a swarm of its own" as_root 'shoal setup --instance c --listen 127.0.0.1:7442 --arcs 1'
refused 1 'another swarm' "a ticket for a node of another swarm" as_root "shoal setup --instance c --join $ticket"

expect 0 "the instance leaves the swarm" as_root 'shoal drain -d "/home/disk 2/shoal"'
wait_for 60 "the node that left stops" unit_has shoal@b ActiveState inactive
as_root 'systemctl start shoal@b' 2>/dev/null
wait_for 60 "the node that left is not restarted" unit_has shoal@b ActiveState failed

pid=$(as_root 'systemctl show --value -p MainPID shoal')
quietly "upgrading the package" as_root 'dpkg -i /out/next.deb'
grep -q 'systemctl restart shoal.service' "$work/step.log" || fail "the upgrade does not say how to restart"
unit_has shoal MainPID "$pid" || fail "the upgrade restarted the node"
as_root 'grep -qx "zone = attic" /etc/shoal/node.conf; systemctl restart shoal' || fail "restart after the upgrade"
still_there "the file survives an upgrade"
power_off
boot
still_there "the node starts at boot"

quietly "removing the package" as_root 'dpkg -r shoal'
unit_has shoal ActiveState inactive || fail "the node runs after the package was removed"
unit_has shoal@c ActiveState inactive || fail "the instance runs after the package was removed"
unit_has shoal-backup@alice.timer ActiveState inactive || fail "the timer runs after the package was removed"
quietly "purging the package" as_root 'dpkg -P shoal; [ ! -e /etc/shoal ]'
quietly "installing again" as_root 'dpkg -i /out/next.deb; shoal setup'
still_there "the file survives removal and purge"
check_router package
