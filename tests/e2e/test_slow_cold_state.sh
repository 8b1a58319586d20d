#!/bin/sh
# A node restarts on a modelled hard disk. It reads its state in sequence. If the state is cold anyway, no request fails
# and the disk does not count as hung. The check after a kill does not seek for each page, however little memory it has.
# shellcheck source=tests/e2e/isolated.sh
. "$(dirname "$0")/isolated.sh"
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/mounts_lib.sh
. "$e2e/mounts_lib.sh"
# shellcheck source=tests/e2e/cgroup_lib.sh
. "$e2e/cgroup_lib.sh"
NAMES=20000
PUTS=2500

at_end() {
    unmount_all
    remove_cgroup
}

count() { # NAME
    dd if="$work/model/counts" bs=4096 count=1 status=none | jq ".$1"
}

# One mapped page keeps its whole folio in the cache, and a read in sequence can get folios of 2 MiB.
page_out_state() {
    python3 - "$(pid_of 1)" <<'EOF'
import ctypes, os, sys
PROCESS_MADVISE, MADV_PAGEOUT, LENGTH_MAX = 440, 21, 1 << 30
pidfd = os.pidfd_open(int(sys.argv[1]))
for line in open(f"/proc/{sys.argv[1]}/maps"):
    if line.endswith("/meta/data.mdb\n"):
        start, end = (int(address, 16) for address in line.split()[0].split("-"))
        region = (ctypes.c_size_t * 2)(start, min(end - start, LENGTH_MAX))
        ctypes.CDLL(None).syscall(PROCESS_MADVISE, pidfd, region, ctypes.c_size_t(1), MADV_PAGEOUT, 0)
EOF
}

is_evicted() {
    page_out_state
    evict_state 1
    [ "$(cached_state_mib 1)" -lt $((state_mib / 4)) ]
}

new_cgroup $((64 << 20))
new_mount_point "$work/model"
new_mount_point "$work/1"
# A small state needs long seeks to be as slow as a large one.
BENCH_DISK_SEEK_MS=12 "$TOOLS/bench_hard_disk" -o max_threads=32 "$work/model" 2>/dev/null ||
    skip 'cannot mount the model of a disk'
exec 8<"$work/model/instant"
mkfs.ext4 -q -E nodiscard,lazy_itable_init=1,lazy_journal_init=1 "$work/model/disk" 1G >/dev/null || fail "mkfs"
mount -o loop,noinit_itable "$work/model/disk" "$work/1" || skip 'cannot mount ext4 on a loop device'
rmdir "$work/1/lost+found"
chmod 700 "$work/1"
found 1 --arcs 16
"$TOOLS/scatter" "$work/1" 0 "$NAMES" || fail "filling the state"
stop_node 1
exec 8<&-
state_mib=$(($(stat -c %s "$work/1/meta/data.mdb") >> 20))

evict_state 1
start 1
wait_for 60 "the end of the check" has_read_state 1
cached_mib=$(cached_state_mib 1)

wait_for 30 "the eviction of the state" is_evicted
expect 0 "$PUTS small puts into a cold state" "$TOOLS/scatter" "$work/1" "$NAMES" "$PUTS"
random_file "$work/other" 100000
expect 0 "another client's put" put 1 "$work/other" other
! grep hangs "$work/1.log" || fail "a disk that seeks counts as hung"
[ "$cached_mib" -ge "$state_mib" ] || fail "the start has read $cached_mib of $state_mib MiB"
ok "the start had read the state of $state_mib MiB"

kill_nodes 1
evict_state 1
before=$(count seeks)
launch_confined 1
await 1
wait_for 300 "the end of the check" has_read_state 1
running "$(pid_of 1)" || fail "the node has ended"
seeks=$(($(count seeks) - before))
[ "$seeks" -lt $((state_mib * 256 / 4)) ] || fail "the check of $state_mib MiB has made $seeks seeks"
ok "with little memory, the check has made $seeks seeks"
