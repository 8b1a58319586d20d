#!/bin/sh
# A node in a cgroup of 256 MiB stores and serves more data than that, while its peers send it their uploads too.
# It then serves 16 striped reads from a slow disk. No node exceeds the private memory that the manual states.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/cgroup_lib.sh
. "$e2e/cgroup_lib.sh"
PRIVATE_KIB=$((200 << 10))

at_end() {
    remove_cgroup
}
new_cgroup $((256 << 20))

await_transfers() {
    pids="$pids $transfers"
    for pid in $transfers; do
        while running "$pid"; do
            for n in 1 2 3; do
                memory_kib "$n" >>"$work/memory$n"
            done
            sleep 0.2
        done
        wait "$pid" || fail "a file was not stored and read back"
    done
    transfers=
}

preloaded() { # N
    shoal "$1" metrics | sed -n 's/^shoal_chunks_preloaded_total //p'
}

program=$SHOAL
SHOAL=$work/confined
cat >"$SHOAL" <<END
#!/bin/sh
[ "\$1" != node ] || echo \$\$ >'$cgroup/cgroup.procs'
LD_PRELOAD='$TOOLS/libslow_reads.so' exec '$program' "\$@"
END
chmod +x "$SHOAL"
found 1 --arcs 16
SHOAL=$program
grep -qx "$(pid_of 1)" "$cgroup/cgroup.procs" || fail "node 1 is not in the cgroup"
join 2 1
join 3 1
await_healthy 1 3
shoal 1 bucket create coded class=coded after=0 >/dev/null || fail "creating a coded bucket"

for file in plain1 plain2 plain3 coded1 coded2 coded3; do
    random_file "$work/$file" $((64 << 20))
done
transfers=
for n in 1 2 3; do
    for bucket in plain coded; do
        (put "$n" "$work/$bucket$n" "$bucket/$n" && shoal 1 get "$bucket/$n" - | cmp - "$work/$bucket$n") &
        transfers="$transfers $!"
    done
done
await_transfers
ok "six files of 64 MiB were stored at once, and read through the confined node"

for reader in $(seq 16); do
    random_file "$work/long$reader" $((24 << 20))
    put 2 "$work/long$reader" "long/$reader"
done
before=$(($(preloaded 2) + $(preloaded 3)))
for reader in $(seq 16); do
    (shoal 1 get "long/$reader" - | cmp - "$work/long$reader") &
    transfers="$transfers $!"
done
await_transfers
striped=$(($(preloaded 2) + $(preloaded 3) - before))
[ "$striped" -gt 0 ] || fail "the peers have read no chunk for the 16 readers"
ok "16 readers got their files, and the peers read $striped of the 384 chunks"

for n in 1 2 3; do
    running "$(pid_of "$n")" || fail "node $n has ended"
    most=$(sort -n "$work/memory$n" | tail -n 1)
    [ "$most" -le "$PRIVATE_KIB" ] || fail "node $n took $most KiB of private memory"
    ok "node $n took at most $((most >> 10)) MiB of private memory"
done
