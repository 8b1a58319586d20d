# Mounts real file systems, for a test that has read isolated.sh and lib.sh. Each function fails if the machine lacks
# its file system. Call unmount_all in at_end, or the servers of FUSE keep running.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work
mounted=

new_mount_point() { # DIRECTORY
    mkdir -p "$1"
    mounted="$1 $mounted"
}

unmount_all() {
    local point
    for point in $mounted; do
        umount -l "$point" 2>/dev/null
    done
    mounted=
}

new_image() { # MKFS: sets $image
    image=$(mktemp "$work/image.XXXXXX") && truncate -s 1G "$image" && "$1" "$image" >/dev/null 2>&1
}

mount_btrfs() { # DIRECTORY [SUBVOLUME...]
    local top="$1" name
    shift
    new_mount_point "$top"
    new_image mkfs.btrfs && mount -o loop "$image" "$top" || return 1
    for name; do
        btrfs subvolume create "$top/$name" >/dev/null || return 1
    done
}

mount_exfat() { # DIRECTORY
    new_mount_point "$1"
    new_image mkfs.exfat && mount -t exfat-fuse -o loop "$image" "$1" >/dev/null
}

mount_mergerfs() { # DIRECTORY BRANCHES CACHE: without a cache, it has no mmap
    new_mount_point "$1"
    mergerfs -o "cache.files=$3,minfreespace=1M" "$2" "$1"
}

mount_overlay() { # DIRECTORY LAYERS
    new_mount_point "$1"
    mkdir -p "$2/lower" "$2/upper" "$2/work"
    mount -t overlay -o "lowerdir=$2/lower,upperdir=$2/upper,workdir=$2/work" none "$1"
}

is_empty() { # DIRECTORY
    [ -z "$(ls -A "$1")" ]
}
