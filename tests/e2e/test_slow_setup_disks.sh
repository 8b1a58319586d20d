#!/bin/sh
# setup --disk on a machine of its own namespaces, with a stand-in for systemctl. test_slow_package.sh has real systemd.
# shellcheck shell=dash
# shellcheck source=tests/e2e/isolated.sh
. "$(dirname "$0")/isolated.sh"
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/mounts_lib.sh
. "$(dirname "$0")/mounts_lib.sh"

# --- the machine ------------------------------------------------------------------------------------------------------

mount_new() { # DIRECTORY
    mkdir -p "$1"
    mount -t tmpfs -o size=1g,mode=755 tmpfs "$1" || skip 'no file system can be mounted'
}

for dir in /mnt /run /usr/local /var/log; do mount_new "$dir"; done
cp -a /etc /run/etc || skip 'cannot copy /etc'
mount --bind /run/etc /etc || skip 'cannot replace /etc'
rm -rf /etc/shoal /etc/systemd/system/shoal*
mkdir -p /etc/systemd/system/multi-user.target.wants /run/systemd/system /run/units /usr/local/bin /usr/local/share/shoal
cp "$SHOAL" /usr/local/bin/shoal
cp "$TOOLS/packaging/shoal.service" "$TOOLS/packaging/shoal@.service" "$e2e/../../cli/packaging/node.conf" /usr/local/share/shoal
export HOME="$work"
PATH=/usr/local/bin:$PATH
unset -f shoal

install "$e2e/systemctl.sh" /usr/local/bin/systemctl

stop_services() {
    local file
    for file in /run/units/*.pid; do
        systemctl stop "$(basename "$file" .pid)"
    done
}

at_end() {
    stop_services
    unmount_all
    [ "$status" -eq 0 ] || tail -n 20 /run/units/*.log
}

shows() { # FILTER
    [ "$(shoal status --json 2>/dev/null | jq "$1")" = true ]
}

is_ok_with() { # MEMBERS
    shows ".verdict.state == \"ok\" and ([.members[] | select(.alive and .replicas > 0)] | length) == $1"
}

swap_disk() { # NAME
    systemctl stop "shoal@$1"
    umount "/mnt/$1" || fail "cannot unmount $1"
    ! systemctl start "shoal@$1" || fail "$1 starts without its disk"
    refused 1 'no disk is mounted there' "$1: the bare mount point" shoal setup --disk "/mnt/$1" --replace
    [ -z "$(ls -A "/mnt/$1")" ] || fail "the mount point of $1 was written to"
    mount_new "/mnt/$1"
}

warns_of_sharing() { # WHAT OTHER-DISK OPTION...: it also removes both nodes
    local what=$1 other=$2
    shift 2
    expect 0 "$what" shoal setup --listen 127.0.0.1:7440 "$@"
    said_once "warning: .* same file system or pool as the disk $other," "$what" "$work/stderr"
    wait_for 60 "$what: both nodes run" shows '[.members[] | select(.alive)] | length == 2'
    stop_services
    readlink /etc/shoal/disks/* | xargs rm -r
    rm -rf /etc/shoal /etc/systemd/system/shoal* /etc/systemd/system/*.wants/shoal*
}

for name in ssd d1 d2 d3 e1 other/d1; do mount_new "/mnt/$name"; done
mkdir /mnt/bare

# --- refusals ---------------------------------------------------------------------------------------------------------

refused 1 '/mnt/bare: no disk is mounted' "an unmounted disk" shoal setup --disk /mnt/d1 --disk /mnt/bare
refused 1 'same file system' "one disk twice" shoal setup --disk /mnt/d1 --disk /mnt/d1/
refused 1 'same name' "two disks of one name" shoal setup --disk /mnt/d1 --disk /mnt/other/d1
refused 1 'existing directory' "a missing SSD" shoal setup --disk /mnt/d1 --ssd /mnt/none
refused 2 'need --disk' "an SSD alone" shoal setup --ssd /mnt/ssd
refused 2 'omit --instance' "a disk and an instance" shoal setup --disk /mnt/d1 --instance x
[ ! -e /etc/shoal ] || fail "a refused setup has written a configuration"

mkdir /mnt/bound /mnt/layered /mnt/other/d1/up /mnt/other/d1/work
mount --bind /mnt/other/d1/up /mnt/bound
refused 1 'same file system or pool as the disk d1' "a bind mount" shoal setup --disk /mnt/other/d1 --disk /mnt/bound
is_empty /etc/shoal || fail "a refused bind mount has got a configuration"
expect 0 "an earlier disk" shoal setup --arcs 1 --listen 127.0.0.1:7440 --disk /mnt/other/d1
warns_of_sharing "a part of an earlier disk" d1 --disk /mnt/bound
if mount -t overlay -o lowerdir=/mnt/bare,upperdir=/mnt/other/d1/up,workdir=/mnt/other/d1/work none /mnt/layered; then
    warns_of_sharing "an overlay" d1 --arcs 1 --disk /mnt/other/d1 --disk /mnt/layered
    umount /mnt/layered
fi
if mount_btrfs /mnt/pool s1 s2; then
    warns_of_sharing "two subvolumes" s1 --arcs 1 --disk /mnt/pool/s1 --disk /mnt/pool/s2
fi
mount_new /mnt/branch
mkdir /mnt/other/d1/pooled /mnt/branch/pooled
if mount_mergerfs /mnt/union /mnt/other/d1/pooled:/mnt/branch/pooled partial,allow_other; then
    warns_of_sharing "a branch of mergerfs" union --arcs 1 --disk /mnt/union --disk /mnt/branch
fi
if mount_exfat /mnt/stick; then
    refused 1 'lacks file permissions' "a second disk with exFAT" shoal setup --disk /mnt/d1 --disk /mnt/stick
    refused 1 'lacks file permissions' "an SSD with exFAT" shoal setup --disk /mnt/d1 --ssd /mnt/stick
    refused 1 'lacks file permissions' "a directory on exFAT" shoal setup -d /mnt/stick/node
    wait_for 10 "nothing stays on exFAT" is_empty /mnt/stick
fi
unmount_all
is_empty /etc/shoal || fail "a refused file system has got a configuration"
[ -z "$(ls -A /mnt/d1)" ] || fail "a refused setup has written to a disk"

# --- three disks and an SSD -------------------------------------------------------------------------------------------

found 1 --arcs 1 --listen 127.0.0.1:7441
set -- --arcs 8 --listen 127.0.0.1:7440 --name a --host rack1 --zone attic --ssd /mnt/ssd \
    --disk /mnt/d1 --disk /mnt/d2 --disk /mnt/d3
expect 0 "one command sets up three disks" shoal setup "$@"
grep -q 'Open TCP ports 7440, 7442, 7443 ' "$work/stdout" || fail "not the free ports: $(cat "$work/stdout")"
grep -q 'join TICKET --host NAME --ssd DIR --disk' "$work/stdout" || fail "not the join command: $(cat "$work/stdout")"
wait_for 60 "the swarm is ok" is_ok_with 3
shows '[.members[] | .name] == ["a-d1", "a-d2", "a-d3"] and all(.members[]; .metadata_size != null)' ||
    fail "the nodes lack their names or their SSD"
random_file "$work/file" 2500000
shoal put "$work/file" file >/dev/null || fail "a put without -d fails"

has_file() { # DIRECTORY
    [ "$(du -sk "$1" | cut -f 1)" -gt 2400 ]
}
for name in d1 d2 d3; do
    wait_for 20 "the chunks are on $name" has_file "/mnt/$name/shoal-chunks"
done

before=$(cat /run/units/*.pid /etc/shoal/node-*.conf)
expect 0 "it can be repeated" shoal setup "$@"
expect 0 "also for one instance" shoal setup --instance d2
[ "$before" = "$(cat /run/units/*.pid /etc/shoal/node-*.conf)" ] || fail "a repetition has changed a node"
for line in 'RequiresMountsFor="/mnt/d2/shoal-chunks"' 'ReadWritePaths="-/mnt/d2/shoal-chunks"' \
    'ReadWritePaths="-/mnt/ssd/shoal-d2"'; do
    grep -qxF "$line" /etc/systemd/system/shoal@d2.service.d/setup.conf || fail "the unit lacks $line"
done

mkdir /mnt/d2/part
mount --bind /mnt/d2/part /mnt/bound
mkdir /mnt/bound/chunks
ln -s /mnt/bound /etc/shoal/disks/older
expect 0 "an existing node may share its disk" shoal setup --disk /mnt/d2
said_once 'warning: .* as the disk older' "its setup" "$work/stderr"
rm /etc/shoal/disks/older
umount /mnt/bound

# --- deleted files under two nodes ------------------------------------------------------------------------------------

for name in d2 d3; do
    echo other >"/mnt/ssd/other"
    mv /mnt/ssd/other "/mnt/ssd/shoal-$name/meta/data.mdb"
    wait_for 20 "$name holds its files" grep -q 'not saved yet' "/run/units/shoal@$name.log"
done
run shoal status
grep -q 'do not restart this machine.*: /mnt/ssd/shoal-d2 /mnt/ssd/shoal-d3$' "$work/stderr" || fail "d1 hides the others"
run shoal status -d /mnt/ssd/shoal-d2
grep -q 'do not restart this machine.*: /mnt/ssd/shoal-d3$' "$work/stderr" || fail "d2 hides d3"
rm /mnt/ssd/shoal-d[23]/meta/data.mdb
for name in d2 d3; do
    wait_for 30 "$name has saved its files" grep -q 'files are back' "/run/units/shoal@$name.log"
    systemctl stop "shoal@$name"
done

# --- a node that is new to the machine, while a member is down --------------------------------------------------------

rm -r /etc/systemd/system/shoal@d2.service.d
expect 0 "setup adopts a node" shoal setup --instance d2
grep -q "may need 'shoal vouch'" "$work/stdout" || fail "no advice for a moved node: $(cat "$work/stdout")"
systemctl start shoal@d3 || fail "d3 does not start again"
wait_for 60 "the swarm is ok with the saved files" is_ok_with 3

# --- disks in each other's place, and an unmounted SSD ----------------------------------------------------------------

exchange_disks() {
    mount --move /mnt/d1 /mnt/bare && mount --move /mnt/d2 /mnt/d1 && mount --move /mnt/bare /mnt/d2
}
systemctl disable --now shoal@d1 shoal@d2
exchange_disks || fail "cannot move the disks"
! systemctl start shoal@d1 || fail "d1 starts with the disk of d2"
grep -q "chunks/ belongs to another node, number 2 (a-d2); .*each other's place.*Keep this one.*--rebuild" \
    /run/units/shoal@d1.log || fail "the owner is not named"
exchange_disks || fail "cannot move the disks back"

mv /mnt/ssd/shoal-d1 /mnt/ssd/away
for command in status node rescue; do
    run shoal $command -d /mnt/ssd/shoal-d1
    said_once "disk is mounted, and run 'sudo systemctl start shoal@d1'" "$command without the SSD" "$work/stderr"
    ! grep init "$work/stderr" || fail "$command advises a new swarm"
done
mv /mnt/ssd/away /mnt/ssd/shoal-d1
for name in d1 d2; do systemctl start "shoal@$name" || fail "$name does not start again"; done
wait_for 60 "the swarm is ok with the right mounts" is_ok_with 3

# --- a replaced disk beside an SSD ------------------------------------------------------------------------------------

swap_disk d1
shoal get file - | cmp -s - "$work/file" || fail "commands do not use another disk's node"
refused 1 'lacks the chunks .*add --replace' "an empty disk" shoal setup --disk /mnt/d1
mkdir -p /mnt/d1/older/chunks
ln -s /mnt/d1/older /etc/shoal/disks/older
expect 0 "--replace accepts it, also on the pool of another node" shoal setup --disk /mnt/d1 --replace
said_once 'warning: .* as the disk older' "the replacement" "$work/stderr"
rm /etc/shoal/disks/older
grep -q 'Keep the old disk' "$work/stdout" || fail "no advice on the old disk"
! grep 'cannot supply' "$work/stderr" || fail "a needless warning"
wait_for 60 "the new disk is filled" has_file /mnt/d1/shoal-chunks
wait_for 60 "the swarm is ok again" is_ok_with 3
shows '[.members[].node] == [1, 2, 3]' || fail "the node has not kept its identity"

# --- a further disk without an SSD, and its replacement ---------------------------------------------------------------

expect 0 "a further disk needs no ticket" shoal setup --disk /mnt/e1 --listen 127.0.0.1:7440 --name a
wait_for 60 "it gets data" is_ok_with 4
shows '.members[3] | .host == "rack1" and .zone == "attic" and .addr == "127.0.0.1:7444" and .metadata_size == null' ||
    fail "the new node is not like its neighbours"
swap_disk e1
refused 1 "'shoal remove', and add --replace" "a disk without its node" shoal setup --disk /mnt/e1
wait_for 60 "the old node is removed" shoal remove a-e1 2>/dev/null
expect 0 "a new node takes its place" shoal setup --disk /mnt/e1 --replace
wait_for 60 "and gets data" is_ok_with 4
shows '.members[3] | .node == 5 and .name == "a-e1"' || fail "the new node lacks the old name"

# --- a lost SSD -------------------------------------------------------------------------------------------------------

systemctl stop shoal@d3
rm -r /mnt/ssd/shoal-d3
set -- --disk /mnt/d3 --ssd /mnt/ssd --replace
refused 1 'data of an earlier node' "chunks without their node" shoal setup "$@"
[ -s /mnt/d3/shoal-chunks/data.mdb ] || fail "the chunks were deleted"
wait_for 60 "the lost node is removed" shoal remove a-d3 2>/dev/null
mv /mnt/d3/shoal-chunks /mnt/d3/old-chunks
expect 0 "the disk joins again with a ticket" shoal setup "$@" --join "$(shoal invite)"
wait_for 60 "and gets data" is_ok_with 4
shoal get file - | cmp -s - "$work/file" || fail "the file is lost"

# --- a failed disk beside an SSD, whose node is removed first ---------------------------------------------------------

swap_disk d2
wait_for 60 "the node of the failed disk is removed" shoal remove a-d2 2>/dev/null
mv /mnt/ssd/shoal-d2 /mnt/ssd/shoal-d2.old
wait_for 60 "the survivors restore its copies" is_ok_with 3
expect 0 "its successor needs no ticket" shoal setup --disk /mnt/d2 --ssd /mnt/ssd --replace
wait_for 60 "and gets data" is_ok_with 4
shows 'any(.members[]; .name == "a-d2" and .state == "up")' || fail "the successor lacks the old name"
rm -r /mnt/ssd/shoal-d2.old

# --- a stray swarm ----------------------------------------------------------------------------------------------------

retire() { # DIRECTORY
    systemctl disable --now shoal
    refused 5 'disabled, but nodes are running in .*/mnt/ssd/shoal-d1.*move its directory and /etc/shoal/node.conf' \
        "a disabled default node" shoal status
    mv "$1" "$1.retired"
    mv /etc/shoal/node.conf /etc/shoal/node.conf.retired
    shoal get file - | cmp -s - "$work/file" || fail "commands do not use the nodes of the disks"
}

expect 0 "a setup among nodes of one swarm" shoal setup --disk /mnt/e1
! grep 'two swarms' "$work/stderr" || fail "a needless warning"
expect 0 "a second swarm" shoal setup -d /mnt/other/stray --arcs 1 --listen 127.0.0.1:7439
said_once 'two swarms.* in /mnt/other/stray, but service shoal@d1 .*Merge two histories' "its setup" "$work/stderr"
expect 0 "a disk beside it" shoal setup --disk /mnt/e1
said_once 'two swarms.* in /mnt/other/stray' "the setup of a disk" "$work/stderr"
systemctl stop shoal
refused 5 'systemctl start shoal' "a default node that is only stopped" shoal status
retire /mnt/other/stray

# --- rescues by root --------------------------------------------------------------------------------------------------

# The leak checker cannot inspect a process that has changed its user.
rescue() {
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 shoal rescue "$@"
}

follow_steps() {
    sed -n 's/^  sudo //p' "$work/stdout" >"$work/steps"
    expect 0 "the printed steps work" sh -e "$work/steps"
    shoal get file - | cmp -s - "$work/file" || fail "the rescued node lacks the file"
}

systemctl disable --now shoal@d2 shoal@d3 shoal@e1
wait_for 60 "the quorum is lost" shows '.verdict.state == "unavailable"'
run shoal setup --disk /mnt/d1 --replace
grep -q 'cannot supply all data' "$work/stderr" || fail "--replace does not warn without a quorum"
systemctl stop shoal@d1
refused 2 'choose a node with -d.* shoal@d1 shoal@d2' "several nodes" rescue
expect 0 "a rescue into a new directory" rescue -d /mnt/other/new --from /mnt/ssd/shoal-d? /mnt/e1/shoal --yes
grep -q 'disable --now shoal@d1 shoal@d2' "$work/stdout" || fail "the old services would start at the next boot"
grep -q 'Set up the servers after a rescue' "$work/stdout" || fail "no way back to one node for each disk"
follow_steps

mkdir "$work/etc"
mv /etc/shoal/node-*.conf /etc/shoal/disks "$work/etc"
systemctl stop shoal
rm -r /mnt/other/new/log
expect 0 "root repairs the system node without -d" rescue --repair --yes
grep -q "'sudo systemctl enable --now shoal'" "$work/stdout" || fail "the service is not named"
systemctl start shoal || fail "the service cannot use the repaired directory"

systemctl stop shoal
cp -R /mnt/other/new /mnt/other/of-root
find /mnt/other/new -mindepth 1 -delete
set -- -d /mnt/other/new --from /mnt/other/of-root --yes
refused 1 "permission denied.*'chown -R'" "the service's user reads root's copy" rescue "$@"
chown -R shoal /mnt/other/of-root

# The service's user can place a link, and can read the copies that a rescue makes.
chgrp root /mnt/other/new
install -m 640 /dev/null /mnt/other/secret
ln -s /mnt/other/secret /mnt/other/of-root/log/link
refused 1 'cannot copy .*Permission denied' "a link to a file of root" rescue "$@"
rm /mnt/other/of-root/log/link
expect 0 "a rescue into the service's directory" rescue "$@"
! grep chown "$work/stdout" || fail "the service cannot use the directory"
follow_steps

# --- back to one node for each disk, as in servers.md -----------------------------------------------------------------

systemctl stop shoal
mv "$work/etc"/* /etc/shoal
for dir in /mnt/ssd/shoal-d? /mnt/d?/shoal-chunks /mnt/e1/shoal; do mv "$dir" "$dir.old"; done
expect 0 "the rescued node" shoal setup -d /mnt/other/new --host rack1 --listen 127.0.0.1:7439
expect 0 "the disks of its server" shoal setup --host rack1 --ssd /mnt/ssd --disk /mnt/d1 --disk /mnt/d2 --replace
expect 0 "those of another" shoal setup --join "$(shoal invite)" --host rack1 --disk /mnt/e1 --replace
wait_for 60 "they get data" is_ok_with 4
expect 0 "the rescued node is drained" shoal drain -d /mnt/other/new
has_left() {
    ! systemctl is-active shoal
}
wait_for 60 "and leaves" has_left
retire /mnt/other/new
wait_for 60 "the disks are the whole swarm" is_ok_with 3

# --- the arcs of a new swarm ------------------------------------------------------------------------------------------

founds_with() { # DISKS ARCS
    local disk options=
    stop_services
    rm -r /etc/shoal /etc/systemd/system/shoal*
    for disk in $(seq -f "/mnt/of$1-%g" "$1"); do
        mount_new "$disk"
        options="$options --disk $disk"
    done
    # shellcheck disable=SC2086 # a list
    expect 0 "a first server with $1 disks" shoal setup --listen 127.0.0.1:7440 $options
    grep -q "Its $2 arcs" "$work/stdout" || fail "the choice is not shown: $(cat "$work/stdout")"
    wait_for 60 "it has $2 arcs" shows ".arcs.total == $2"
}
founds_with 1 1024
founds_with 3 2048
founds_with 6 4096
