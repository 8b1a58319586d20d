# Limits the memory of nodes, for a test that has read lib.sh. Call remove_cgroup in at_end.
# shellcheck shell=dash disable=SC2154 # lib.sh sets $work
cgroup=

# new_cgroup BYTES: sets $cgroup, or skips the test.
new_cgroup() {
    local path="/sys/fs/cgroup/${work##*/}" limit_file=memory.max
    if [ -d /sys/fs/cgroup/memory ]; then
        path=/sys/fs/cgroup/memory$(sed -n 's/^[0-9]*:memory://p' /proc/self/cgroup)/${work##*/}
        limit_file=memory.limit_in_bytes
    fi
    [ -z "${SANITIZE:-}" ] || skip "a sanitizer needs more memory"
    [ "$(stat -f -c %T "$work")" != tmpfs ] || skip 'the data would count as memory'
    mkdir "$path" 2>/dev/null || skip 'cannot create a cgroup'
    cgroup=$path
    [ -f "$cgroup/$limit_file" ] || skip 'there is no memory controller'
    echo "$1" >"$cgroup/$limit_file" || fail "setting the limit"
}

remove_cgroup() {
    [ -z "$cgroup" ] || until_true 10 rmdir "$cgroup"
}

launch_confined() { # N
    local program="$SHOAL"
    SHOAL=$work/confined
    if [ ! -e "$SHOAL" ]; then
        printf '%s\n' '#!/bin/sh' "echo \$\$ >'$cgroup/cgroup.procs' && exec '$program' \"\$@\"" >"$SHOAL"
        chmod +x "$SHOAL"
    fi
    launch "$1"
    SHOAL=$program
}

evict_state() { # N: the pages that the node has mapped stay
    dd if="$work/$1/meta/data.mdb" iflag=nocache count=0 status=none
}

cached_state_mib() { # N
    echo $(($(fincore --bytes --noheadings --output RES "$work/$1/meta/data.mdb") >> 20))
}

# The thread ends when it has checked the state and read it in advance.
has_read_state() { # N
    ! grep -qsx shoal-checker "/proc/$(pid_of "$1")"/task/*/comm
}
