#!/bin/sh
# In each of these situations 'shoal status' or 'shoal ok-to-stop' names the real cause, and its remedy works.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

reports() { # N CODE FIRST-LINE [REMEDY]
    says "$1" "$2" "$3" && sed -n 2p "$work/stdout" | grep -qE -- "${4:-}"
}

await_report() { # N CODE FIRST-LINE [REMEDY]
    until_true 30 reports "$@" && return 0
    cat "$work/stdout"
    fail "node $1 does not report: $3"
}

move_directory() { # N
    cp -a "$work/$1" "$work/moved" || fail "cannot copy $1"
    rm -r "${work:?}/$1"
    mv "$work/moved" "$work/$1"
}

random_file "$work/file" 100000

swarm 2 --arcs 16
refused 1 'a swarm of two nodes cannot lose one: add a third node' "ok-to-stop in a swarm of two" shoal 1 ok-to-stop 2
join 3 1
await_healthy 1 3
shoal 1 set swarm replicas=2 >/dev/null || fail "cannot lower the replica count"
two_replicas_refused() {
    shoal 1 ok-to-stop 2 2>&1 | grep -q 'with a replica count of 2 a quorum needs every replica'
}
wait_for 60 "ok-to-stop names a changed replica count" two_replicas_refused
shoal 1 set swarm replicas=3 >/dev/null || fail "cannot raise the replica count"
await_healthy 1 3
put 1 "$work/file" file || fail "cannot store"

# --- a repaired store -----------------------------------------------------------------------------------------------

stop_node 3
truncate -s 8192 "$work/3/meta/data.mdb"
start 3
await_report 3 0 '^ok$'
[ "$(status_json 3 '.damage.state | .found > 0 and .found == .mended')" = true ] || fail "repairs are not counted"
ok "a repaired store is ok without a restart"

# --- another swarm at the address of a member -----------------------------------------------------------------------

finds_foreign() { # true | false
    [ "$(status_json 1 'any(.verdict.reasons[]; .name == "foreign")')" = "$1" ]
}

stop_node 3
cp "$work/3.port" "$work/9.port"
found 9 --arcs 1
wait_for 60 "status names the other swarm" finds_foreign true
stop_node 9
wait_for 60 "status no longer names it" finds_foreign false
start 3

# --- a moved directory, while another node is down ------------------------------------------------------------------

await_healthy 1 3
stop_node 3
refused 1 'node 3 is unreachable: start it first' "ok-to-stop while another node is down" shoal 1 ok-to-stop 2
stop_node 2
cp -a "$work/2" "$work/old"
move_directory 2
start 2
for n in 1 2; do
    await_report "$n" 5 'node 2 runs on a moved or restored directory and waits for confirmation by node 3' \
        "run 'shoal vouch' on node 2, but only if the node last served from this directory"
done
refused 1 'node 2 does' "a vouch on the wrong node" shoal 1 vouch
expect 0 "an operator vouches for the moved directory" shoal 2 vouch
put 1 "$work/file" vouched || fail "two of three nodes do not serve after the vouch"
stop_node 2
start 2
must_be_same 2 vouched "$work/file"
ok "the vouch outlasts a restart"

stop_node 2
stop_node 1
mv "$work/2" "$work/new" && mv "$work/old" "$work/2"
start 1
start 2
for n in 1 2; do
    await_report "$n" 5 "node 2 runs on an old copy .*, and node 3 is unreachable; .* here is node $n " \
        'start node 3, or look for the original directory of node 2'
done
refused 1 'lacks writes' "an outdated directory cannot be vouched for" shoal 2 vouch
stop_node 2
rm -r "$work/2" && mv "$work/new" "$work/2"
start 2
must_be_same 2 vouched "$work/file"
ok "the original serves in place of its old copy"
start 3
await_healthy 1 3

# --- all addresses changed ------------------------------------------------------------------------------------------

new_address() { # N
    echo "127.0.0.1$1:$(cat "$work/$1.port")"
}

kill_nodes 1 2 3
for n in 1 2 3; do
    launch "$n" --listen "$(new_address "$n")"
done
await 1 2 3
await_report 1 5 "reached no other node since it started at its new address $(new_address 1)" 'shoal rescue --peer'
stop_node 1
shoal 1 rescue --peer "2=$(new_address 2)" --peer "3=$(new_address 3)" >/dev/null || fail "rescue --peer fails"
start 1 --listen "$(new_address 1)"
await_healthy 1 3
ok "status names rescue --peer when all addresses have changed"

# --- copies taken one node at a time --------------------------------------------------------------------------------

for n in 1 2 3; do # Copies from amid a change of addresses might not find each other.
    stop_node "$n"
    start "$n"
    await_healthy "$n" 3
done
for n in 1 2 3; do
    stop_node "$n"
    cp -a "$work/$n" "$work/copy$n"
    start "$n"
    await_healthy "$n" 3
    put "$n" "$work/file" "after$n" || fail "cannot store"
done
kill_nodes 1 2 3
for n in 1 2 3; do
    rm -r "${work:?}/$n" && mv "$work/copy$n" "$work/$n"
    launch "$n"
done
await 1 2 3
for n in 1 2 3; do
    await_report "$n" 5 'nodes 1 and 2 run on old copies of their data directories, or lost writes$' 'rescue .*--from'
done
ok "every node names the copies that were taken at different times"
kill_nodes 1 2 3

# --- a copy, and a member that was admitted but never came up -------------------------------------------------------

# A sanitizer's library must be loaded first.
[ -z "${SANITIZE:-}" ] || exit 0
[ -f "$TOOLS/libhang_disk.so" ] || skip "libhang_disk.so is not built"

is_admitted() {
    [ "$(status_json 4 '[.members[] | select(.state == "joining")] | length')" = 1 ]
}

has_tcp_socket() { # N
    ss -Hltnp | grep -q "pid=$(pid_of "$1"),"
}

found 4 --arcs 16
put 4 "$work/file" file || fail "cannot store"
ticket=$(shoal 4 invite) || fail "no ticket"
signal STOP "$(pid_of 4)"
export LD_PRELOAD="$TOOLS/libhang_disk.so" HANG_DISK="$work/hang"
launch 5 --join "$ticket"
unset LD_PRELOAD
wait_for 20 "the guest has opened its stores" has_tcp_socket 5
echo "$work/5/" >"$work/hang"
signal CONT "$(pid_of 4)"
wait_for 20 "the guest is admitted" is_admitted
kill_nodes 5
stop_node 4
move_directory 4
start 4
must_be_same 4 file "$work/file"
is_admitted || fail "the guest is no longer in the member table"
ok "a moved directory does not wait for a member that never came up"
