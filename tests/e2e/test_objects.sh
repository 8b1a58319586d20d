#!/bin/sh
# Bucket records, versioning and object lock through the library and the commands, and after a restore or a rescue.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"
export XDG_CONFIG_HOME="$work/config"

versions() { # N PREFIX FILTER
    shoal "$1" ls --versions --json "$2" | jq -r "$3"
}

for node in 1 2; do
    found "$node" --arcs 16 --replicas 1
done
expect 0 "the calls of the library" "$TOOLS/library_objects" store "$work/1"

must shoal 1 bucket create docs versioning=Enabled versions=0
for text in one two; do
    must put_text 1 docs/a "$text"
done
must shoal 1 rm docs/a
refused 3 'no such file' "a name with a delete marker" shoal 1 cat docs/a
[ "$(shoal 1 ls --versions docs/ | awk '{printf "%s ", $2}')" = "mark kept kept " ] || fail "ls does not show the marker"
must shoal 1 rm --version "$(versions 1 docs/ '.[] | select(.marker).version')" docs/a
[ "$(shoal 1 cat docs/a)" = two ] || fail "removing the marker does not bring the file back"
must shoal 1 bucket set docs versioning=suspended
refused 2 'cannot be turned off' "turning versioning off" shoal 1 bucket set docs versioning=off
refused 2 'such as governance:30d' "a period without a unit" shoal 1 bucket set docs object-lock=compliance:30

must shoal 1 bucket create limited size=15
must put_text 1 limited/a 0123456789
is_refused() { ! shoal 1 "$@" 2>/dev/null; }
wait_for 30 "the quota holds" is_refused cp limited/a limited/copy
must shoal 1 rm -f limited/copy
expect 0 "a full bucket without versioning allows mv" shoal 1 mv limited/a limited/b
must shoal 1 bucket set limited versioning=enabled
refused 1 'is full' "a copy" shoal 1 cp limited/b limited/copy
refused 1 'is full' "mv of a file from before versioning, which its old name would retain" shoal 1 mv limited/b limited/c
must shoal 1 rm -r --now limited/
must shoal 1 bucket rm limited

must shoal 1 bucket create vault object-lock=compliance:1d
random_file "$work/record" 100000
must put 1 "$work/record" vault/d/record
version=$(versions 1 vault/ '.[0].version')
[ "$(shoal 1 stat --json vault/d/record | jq -r .retention)" = compliance ] || fail "stat does not show the lock"
refused 1 'object lock' "rm --now" shoal 1 rm --now vault/d/record
refused 1 'object lock' "rm --now with a bypass" shoal 1 rm --now --bypass-governance vault/d/record
refused 1 'object lock' "rm of the current version" shoal 1 rm --bypass-governance --version "$version" vault/d/record
refused 1 'object lock' "suspending versioning" shoal 1 bucket set vault versioning=suspended
must shoal 1 bucket set vault versions=0 keep=1s object-lock=on
must shoal 1 mv vault/d/record elsewhere/record
must shoal 1 rm --now elsewhere/record
must shoal 1 undo vault/d/record
must put_text 1 vault/d/record replaced
echo '{"then":[{"file":"vault/d/record","remove":true}]}' | must shoal 1 txn
refused 1 'object lock' "rm of the old version" shoal 1 rm --version "$version" vault/d/record
expect 1 "rm -r --now fails for the locked version" shoal 1 rm -r --now vault/
refused 4 'rm -r --now' "removing the bucket" shoal 1 bucket rm vault
shoal 1 get --version "$version" vault/d/record - | cmp - "$work/record" || fail "the locked version is lost"
ok "a locked version survives every command"

for case in 'GOVERNANCE:30D 30,0' 'Governance:2days 2,0' 'governance:1year 0,1'; do
    must shoal 1 bucket set vault "object-lock=${case% *}"
    [ "$(shoal 1 bucket stat --json vault | jq -r '"\(.retention) \(.retention_days),\(.retention_years)"')" = \
        "governance ${case#* }" ] || fail "object-lock=${case% *} is misread"
done
must put_text 1 vault/g text
shoal 1 invite --client --allow write | must "$SHOAL" login --as writer
refused 1 'admin access' "a bypass without admin access" "$SHOAL" rm -s writer --now --bypass-governance vault/g
refused 1 'admin access' "versioning without admin access" "$SHOAL" bucket -s writer set docs versioning=enabled
expect 0 "a bypass of governance" shoal 1 rm --now --bypass-governance vault/g

must shoal 1 backup "$work/backup"
expect 0 "a change in place" "$TOOLS/library_objects" update "$work/1"
must shoal 1 backup "$work/backup"
must shoal 2 bucket create lib
expect 0 "a restore" shoal 2 restore "$work/backup"
for node in 1 2; do
    "$TOOLS/library_objects" check "$work/$node" >"$work/state$node" || fail "the objects of swarm $node"
    shoal "$node" bucket --json ls >>"$work/state$node"
    shoal "$node" stat --json vault/d/record | jq -c '[.retention, .retain_until]' >>"$work/state$node"
done
diff "$work/state1" "$work/state2" || fail "the restored swarm differs"

must shoal 2 rm many/d/k
must shoal 2 rm -r --now many/
expect 0 "rm -r --now empties a bucket with versioning" shoal 2 bucket rm many
refused 3 'no such bucket' "the removed bucket" shoal 2 bucket stat many
expect 0 "removing versions while they are listed" "$TOOLS/library_objects" prune "$work/2"

stop_node 1
expect 0 "a rescue" shoal 3 rescue --from "$work/1" --yes
mkdir "$work/4"
tar -xJf "$e2e/../compat/objects-8/node.tar.xz" -C "$work/4"
tar -xJf "$e2e/../compat/backup-1/objects.tar.xz" -C "$work"
start 3
start 4
await_protocol "$newest_protocol" 4
found 5 --arcs 16 --replicas 1
expect 0 "a restore of the backup that 0.3.0 made of that fixture" shoal 5 restore "$work/objects"
[ "$(shoal 5 bucket stat --json packed | jq -r '"\(.class) \(.after_seconds) \(.compress)"')" = "coded 86400 zstd" ] ||
    fail "the storage policy differs"
[ "$(stat_json 5 vault/record .retention)" = compliance ] || fail "the retention differs"
expect 0 "a backup that continues it" shoal 4 backup --json "$work/objects"
[ "$(result '"\(.snapshot) \(.read_bytes)"')" = "2 0" ] || fail "it has read files again: $(cat "$work/stdout")"
expect 0 "a backup with snapshots of both formats is intact" "$SHOAL" backup --verify "$work/objects"
expect 0 "a backup that removes the snapshot of format 1" shoal 4 backup --keep 1 "$work/objects"
expect 0 "keeps the blocks of its files" "$SHOAL" backup --verify "$work/objects"
for node in 3 4 5; do
    expect 0 "the objects of the rescued node, the fixture and its backup" "$TOOLS/library_objects" check "$work/$node"
    refused 1 'object lock' "their legal hold" shoal "$node" rm --now lib/a
done
[ "$(versions 3 many/ length)" -gt 256 ] || fail "one command could purge all these versions"
expect 0 "rm --now of a name with many versions" shoal 3 rm --now many/d/k
[ "$(versions 3 many/d/k length)" = 0 ] || fail "rm --now has left versions"

# --- more versions and markers under object lock than one command examines ---

echo text >"$work/text"
put_version() {
    shoal 3 put "$work/text" ledger/k >/dev/null || fail "cannot store"
}
must shoal 3 bucket create ledger object-lock=governance:1d
put_version
must shoal 3 bucket set ledger object-lock=on
for _ in $(seq 260); do
    shoal 3 rm ledger/k >/dev/null || fail "cannot add a delete marker"
    put_version
done
must put_text 3 ledger/k2 neighbour
stored=$(versions 3 ledger/ length)
[ "$stored" -ge 262 ] || fail "only $stored versions are stored"
expect 1 "rm --now finds the lock of the oldest version" shoal 3 rm --now ledger/k
grep 'is under object lock, so no version was removed' "$work/stderr" || fail "it reports: $(cat "$work/stderr")"
[ "$(versions 3 ledger/ length)" = "$stored" ] || fail "a refused rm --now has removed versions"
expect 0 "and removes them all with a bypass" shoal 3 rm --now --bypass-governance ledger/k
[ "$(versions 3 ledger/ '[.[].name] | join(" ")')" = ledger/k2 ] || fail "it leaves: $(versions 3 ledger/ length)"
