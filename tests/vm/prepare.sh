#!/bin/sh
# prepare.sh DIR: writes a Debian 12 with systemd, Docker and containerd to the new directory DIR, as the files kernel, initrd and disk.
set -eu
out=$1
root=$out.root
packages='linux-image-cloud-amd64 systemd-sysv dbus qemu-guest-agent sudo e2fsprogs xfsprogs docker.io apparmor
    containernetworking-plugins crun iproute2 awscli curl openssl bind9-dnsutils etcd-client'
# The guest cannot download the dependencies of Shoal's package.
libraries='adduser libbsd0 libc-ares2 libcbor0.8 libexpat1 libisal2 libjansson4 libldns3 liblmdb0 libmicrohttpd12
    libminiupnpc17 libnatpmp1 libnghttp2-14 libsodium23 libutf8proc2 libuv1 libzstd1'
compose=$(command -v docker-compose)
# shellcheck disable=SC2016 # apt expands it
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)

rm -rf --one-file-system "$root"
debootstrap --variant=minbase bookworm "$root" "$mirror"
apt-config dump Acquire::http::Proxy Acquire::https::Proxy >"$root/etc/apt/apt.conf.d/proxy"

# No service may start on the host.
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod +x "$root/usr/sbin/policy-rc.d"
# shellcheck disable=SC2086 # they are lists
DEBIAN_FRONTEND=noninteractive chroot "$root" apt-get install -y --no-install-recommends $packages $libraries
chroot "$root" apt-get clean
rm -r "$root/usr/sbin/policy-rc.d" "$root/etc/apt/apt.conf.d/proxy" "$root/var/lib/apt/lists"

# Only the tests that need Docker enable it, and no timer competes with a test.
chroot "$root" systemctl disable docker.service docker.socket containerd.service
chroot "$root" systemctl mask timers.target
install -D "$compose" "$root/usr/local/lib/docker/cli-plugins/docker-compose"
echo guest >"$root/etc/hostname"
echo '127.0.0.1 localhost guest' >"$root/etc/hosts"
: >"$root/etc/resolv.conf"
echo 'LABEL=input /input ext4 ro' >"$root/etc/fstab"

mkdir -p "$out.new" "$root/input"
cp "$root"/boot/vmlinuz-* "$out.new/kernel"
cp "$root"/boot/initrd.img-* "$out.new/initrd"
mke2fs -q -F -t ext4 -L root -d "$root" "$out.new/disk" 16G
rm -rf --one-file-system "$root"
mv "$out.new" "$out"
