#!/bin/sh
# Patroni, which uses the JSON API, keeps PostgreSQL's primary through faults of the etcd gateways and their nodes. It
# promotes the replica when the primary's machine dies, although files have filled the disks. It needs PyPI and micromamba.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/etcd_lib.sh
. "$e2e/etcd_lib.sh"
# shellcheck source=tests/e2e/etcd_faults.sh
. "$e2e/etcd_faults.sh"
# shellcheck source=tests/e2e/small_disks.sh
. "$e2e/small_disks.sh"
venv=$downloads/patroni-4.1.5

at_end() {
    remove_namespaces
    remove_disks
}

refuses_file() {
    ! put 1 "$work/files/aaa" "files/$(now)" 2>"$work/refusal" && grep -q 'disk full' "$work/refusal"
}

# PostgreSQL refuses to run as root. Its processes end with their PID namespace, as if their machine had died.
start_patroni() { # N
    cat >"$work/patroni$1.yml" <<END
scope: shop
name: db$1
etcd3: {hosts: '$gateways'}
restapi: {listen: '127.0.0.1:800$1', connect_address: '127.0.0.1:800$1'}
watchdog: {mode: 'off'}
bootstrap: {dcs: {ttl: 30, loop_wait: 2, retry_timeout: 14}, initdb: [no-sync, {auth: trust}]}
postgresql:
  listen: 127.0.0.1:543$1
  connect_address: 127.0.0.1:543$1
  data_dir: $work/db$1
  pgpass: $work/pgpass$1
  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: '', dynamic_shared_memory_type: mmap, fsync: 'off'}
END
    background "patroni$1" unshare --map-user 65534 --map-group 65534 --pid --ipc --mount-proc --kill-child \
        "$venv/bin/patroni" "$work/patroni$1.yml"
}

has_role() { # N ROLE
    http -o /dev/null "http://127.0.0.1:800$1/$2"
}

sql() { # N STATEMENT
    $inside psql -XAtq -h 127.0.0.1 -p "543$1" -U postgres -c "$2" 2>>"$work/psql.log"
}

yields() { # N STATEMENT RESULT
    [ "$(sql "$1" "$2")" = "$3" ]
}

need_namespaces
unshare --map-user 65534 true 2>/dev/null || skip 'user namespaces are not available'
need_conda postgresql=18.6
[ -x "$venv/bin/patroni" ] || {
    python3 -m venv "$venv" &&
        "$venv/bin/pip" install --quiet --disable-pip-version-check --retries 1 'patroni[etcd3,psycopg2-binary]==4.1.5'
} >"$work/install" 2>&1 || skip "Patroni cannot be installed from PyPI: $(tail -n 1 "$work/install")"
for n in 1 2 3; do make_disk $n 64; done
start_cluster
start_patroni 1
primary=$!
wait_for 120 'a primary' has_role 1 primary
start_patroni 2
wait_for 120 'a replica' has_role 2 replica
sql 1 'create table faults (kind text)' || fail 'a new table'

# A setting travels through a transaction of one Patroni, and a watch of the other.
count=0
for kind in $faults; do
    fault "$kind"
    count=$((count + 1))
    wait_for 60 'a change of the configuration' http -o /dev/null -X PATCH \
        -d "{\"postgresql\": {\"parameters\": {\"work_mem\": \"1${count}MB\"}}}" http://127.0.0.1:8001/config
    wait_for 60 "the replica's new setting" yields 2 'show work_mem' "1${count}MB"
    sql 1 "insert into faults values ('$kind')" || fail 'the primary has not stayed'
done
wait_for 60 'the replication' yields 2 'select count(*) from faults' $count
ok 'the primary stayed, and the replica followed each setting'

small_files "$work/files" 56
expect 1 'more files than the disks hold' shoal 1 put -r "$work/files" files/
wait_for 120 'the refusal of a single file' refuses_file

signal KILL "$primary"
fault kill_node
wait_for 120 'the promotion of the replica' has_role 2 primary
wait_for 60 'a write to the new primary' sql 2 "insert into faults values ('failover')"
ok "the replica was promoted when the primary's lease expired"
start_patroni 1
wait_for 120 'the return of the old primary' yields 1 'select count(*) from faults where pg_is_in_recovery()' $((count + 1))
ok 'the old primary returned as a replica'
