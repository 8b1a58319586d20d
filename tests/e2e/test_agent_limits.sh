#!/bin/sh
# The kernel enforces a job's limits. This needs a cgroup (version 2) whose children can have the controllers.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015,SC2016 # fail exits; the jobs' shells expand their variables
. "$(dirname "$0")/lib.sh"
grep -qw memory /sys/fs/cgroup/cgroup.subtree_control 2>/dev/null && grep -qw pids /sys/fs/cgroup/cgroup.subtree_control ||
    skip 'there is no cgroup v2 with the memory and pids controllers'
# shellcheck source=tests/e2e/jobs_lib.sh
. "$e2e/jobs_lib.sh"
cgroup=/sys/fs/cgroup/${work##*/}
mkdir "$cgroup" 2>/dev/null || skip 'cgroups are read-only'
at_end() {
    echo 1 >"$cgroup/cgroup.kill"
    until_true 10 find "$cgroup" -depth -type d -delete
}
on_machine_of() {
    shift
    echo 0 >"$cgroup/cgroup.procs"
    exec "$@"
}
export SHOAL_DATA="$work/1"
cd "$work" || exit 1
exec </dev/null
found 1 --arcs 4
start_agent ant --cpus 4

expect 0 "the limits are set" "$SHOAL" run --memory 64MiB --pids 20 -- sh -c \
    'cd "/sys/fs/cgroup$(sed -n "s/^0:://p" /proc/self/cgroup)" && cat memory.max memory.oom.group pids.max &&
    ! echo max 2>/dev/null >memory.max'
prints '67108864\n1\n20\n'
if grep -qw cpu "$cgroup/cgroup.controllers"; then
    expect 0 "the CPU weight follows --cpus" "$SHOAL" run --cpus 2.5 -- sh -c \
        'cat "/sys/fs/cgroup$(sed -n "s/^0:://p" /proc/self/cgroup)/cpu.weight"'
    prints '250\n'
    "$SHOAL" job add web --cpus 0.5 --wait 60s -- sh -c \
        'cat "/sys/fs/cgroup$(sed -n "s/^0:://p" /proc/self/cgroup)/cpu.weight" >"$1/weight"; exec sleep 600' sh "$shared" &&
        [ "$(cat "$shared/weight")" -eq 500 ] && "$SHOAL" job rm web || fail "a service lacks its higher weight"
fi
refused 137 'out of memory.*32(\.0)? MiB' "a job over its memory limit" "$SHOAL" run --memory 32MiB -- sh -c \
    'tail /dev/zero; touch "$1/survived"' sh "$shared"
[ ! -e "$shared/survived" ] || fail "the job was not killed as a whole"
expect 2 "a job over its process limit" "$SHOAL" run --pids 5 -- sh -c 'for n in 1 2 3 4 5 6 7 8; do sleep 600 & done'
complains 'fork'
expect 0 "the agent goes on" "$SHOAL" run -- true
stop_agents
grep -qE '^shoal_agent_out_of_memory_total\{.*\} 1$' ant/shoal_agent.prom || fail "$(cat ant/shoal_agent.prom)"
