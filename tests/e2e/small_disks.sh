# Gives nodes small ext4 images as their disks. Source lib.sh first, and call remove_disks from at_end.
# shellcheck shell=dash
# shellcheck disable=SC2154 # lib.sh sets $work

make_disk() { # N MIB
    mkdir "$work/disk$1"
    truncate -s "$2M" "$work/$1.img"
    mkfs.ext4 -q -b 4096 -m 0 -N 256 "$work/$1.img" || skip 'mkfs.ext4 is not installed'
    mount -o loop "$work/$1.img" "$work/disk$1" 2>/dev/null || skip 'no image can be mounted'
    mkdir "$work/disk$1/node"
    ln -s "disk$1/node" "$work/$1"
}

remove_disks() {
    umount "$work"/disk? 2>/dev/null
}

# small_files FOLDER MIB: creates files of 30 kB, which a node stores with their names.
small_files() {
    mkdir "$1"
    head -c "$2M" /dev/urandom | split -b 30000 -a 3 - "$1/"
}
