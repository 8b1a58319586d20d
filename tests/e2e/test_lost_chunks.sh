#!/bin/sh
# A lost chunk costs one file and nothing else (I18): replica changes finish, and 'status' and 'lost' name the file.
# shellcheck shell=dash disable=SC2154 source-path=SCRIPTDIR
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/e2e/backup_lib.sh
. "$e2e/backup_lib.sh"

marked_file() { # FILE MARKER: both data shards contain the marker
    { echo "$2" && head -c 150000 /dev/urandom && head -c 150000 /dev/urandom && echo "$2"; } >"$1"
}

holds() { # N MARKER
    grep -qaF "$2" "$work/$1/chunks/data.mdb"
}

corrupt() { # N MARKER
    grep -aobF "$2" "$work/$1/chunks/data.mdb" | cut -d : -f 1 >"$work/offsets"
    [ -s "$work/offsets" ] || fail "node $1 does not hold $2"
    while read -r offset; do
        printf '#' | dd of="$work/$1/chunks/data.mdb" bs=1 seek="$offset" conv=notrunc status=none
    done <"$work/offsets"
}

shows() { # N FILTER
    [ "$(status_json "$1" "$2")" = true ]
}

# All arcs have their replicas, and only the loss degrades the swarm.
settled='.arcs.healthy == .arcs.total and ([.verdict.reasons[].name] | index("chunks") != null and index("moving") == null)'

reports_loss() { # N NAME
    run shoal "$1" status
    [ "$status" -eq 7 ] && grep -q "data is lost.*$2" "$work/stdout" && ! grep -q 'wait:' "$work/stdout"
}

lists() { # N FILTER
    [ "$(shoal "$1" lost --json 2>/dev/null | jq "$2")" = true ]
}

# --- a coded file loses one shard to corruption, and another with its node ------------------------------------------

swarm 3 --arcs 4
expect 0 'a coded bucket' "$SHOAL" bucket create -d "$work/1" coded class=coded after=0
for i in 1 2 3 4 5 6; do
    random_file "$work/intact.$i" 200000
    put 1 "$work/intact.$i" "coded/intact.$i" >/dev/null || fail 'put'
done
marked_file "$work/doomed" Marker-of-the-doomed-file
put 1 "$work/doomed" 'coded/doomed file' >/dev/null || fail 'put'
kill_nodes 1 2 3
for node in 1 2 3; do
    start "$node"
done
wait_for 60 'the nodes have met' shows 1 '[.members[] | select(.alive)] | length == 3'
expect 0 'nothing is lost yet, even before the elections' shoal 1 lost
await_healthy 1 3
[ ! -s "$work/stdout" ] || fail "lost prints: $(cat "$work/stdout")"

corrupted=1
holds 1 Marker-of-the-doomed-file || corrupted=3
other=$((4 - corrupted))
corrupt "$corrupted" Marker-of-the-doomed-file
kill_nodes 2
refused 5 'node 2 did not respond' 'an unreachable node makes the list incomplete' shoal 1 lost
join 4 1
expect 0 'node 2 is removed' shoal 1 remove --force 2
wait_for 120 'every arc has its replicas' shows 1 "$settled"

wait_for 120 'status names the file, and does not advise waiting' reports_loss 4 'coded/doomed file'
version=$(shoal 1 stat --json 'coded/doomed file' | jq -r .version)
expect 7 'lost lists the file' shoal "$other" lost
grep -qx "$version  current .* coded/doomed file" "$work/stdout" || fail "lost prints: $(cat "$work/stdout")"
lists 4 'length == 1 and .[0].lost_bytes > 300000' || fail 'lost --json does not list one file'
export XDG_CONFIG_HOME="$work/config"
"$SHOAL" login "$(shoal 1 invite --client --allow monitor 2>/dev/null)" >/dev/null 2>&1 || fail 'a monitor cannot log in'
run env HOME="$work" "$SHOAL" status
grep -q 'data is lost' "$work/stdout" || fail "a monitor does not see the loss: $(cat "$work/stdout" "$work/stderr")"
! grep -q doomed "$work/stdout" || fail 'a monitor sees the name of a file'
refused 1 'permission denied' 'a monitor cannot list the files' env HOME="$work" "$SHOAL" lost
refused 1 'no intact copy' 'get reports the loss' get 4 'coded/doomed file' "$work/out"
mkdir "$work/copy"
cp "$work/doomed" "$work/copy/doomed file"
expect 1 'check does not trust the digest of a lost file' shoal 4 check "$work/copy" coded
grep -qx 'unchecked doomed file' "$work/stdout" || fail "check prints: $(cat "$work/stdout")"
mkdir "$work/spared"
cp "$work/intact.1" "$work/spared/"
expect 0 'check finds an intact file equal' shoal 4 check "$work/spared" coded
grep -q 'the swarm is degraded, so keep' "$work/stderr" || fail "check does not warn: $(cat "$work/stderr")"
shoal 1 invite --client --prefix coded/ | "$SHOAL" login --as limited >/dev/null || fail 'no login with a prefix'
expect 1 'check without access to the status' "$SHOAL" check -s limited "$work/copy" coded
grep -qx 'unchecked doomed file' "$work/stdout" || fail "check prints: $(cat "$work/stdout")"

wait_for 60 'a node may stop' shoal 1 ok-to-stop "$corrupted" >/dev/null 2>&1
stop_node "$corrupted"
for i in 1 2 3 4 5 6; do
    must_be_same 4 "coded/intact.$i" "$work/intact.$i"
done
ok 'the other files survive the loss of another node'
start "$corrupted"

put 4 "$work/intact.1" 'coded/doomed file' >/dev/null || fail 'put'
wait_for 120 'the old version is listed' lists 4 '[.[].state] == ["old"]'
wait_for 60 'status ignores a version that is kept for an undo' shows 4 'all(.verdict.reasons[]; .name != "chunks")'
expect 0 'versioning' shoal 4 bucket set coded versioning=enabled
wait_for 60 'status reports an old version under versioning' reports_loss 4 'coded/doomed file'
expect 0 'the old version is removed' shoal 4 rm --version "$version" 'coded/doomed file'
wait_for 120 'nothing is lost any more' shoal 4 lost >/dev/null
await_healthy 4 3
wait_for 60 'every replica has withdrawn its verdict' shows 4 '.verdict.state == "ok"'
expect 0 'check in a healthy swarm' shoal 4 check "$work/spared" coded
[ ! -s "$work/stderr" ] || fail "check warns: $(cat "$work/stderr")"
for node in 1 3 4; do
    stop_node "$node"
done

# --- the only copies of more files than fit into one page, when the replica count rises -----------------------------

found 11 --arcs 4 --replicas 1
mkdir "$work/many"
for i in $(seq 70); do
    { echo Marker-of-many && head -c 40000 /dev/urandom; } >"$work/many/$i"
done
shoal 11 put -r "$work/many" b/many/ >/dev/null || fail 'put -r'
put 11 "$work/intact.1" b/intact >/dev/null || fail 'put'
corrupt 11 Marker-of-many
join 12 11
join 13 11
expect 0 'three replicas' "$SHOAL" set -d "$work/11" swarm replicas=3
wait_for 120 'every arc has three replicas' shows 11 "$settled and .replicas == 3"
lists 12 '[.[].name] == ([range(1; 71) | "b/many/\(.)"] | sort)' || fail "lost prints: $(shoal 12 lost)"
ok 'lost lists each of 70 files once'
shoal 12 put -r "$work/many" b/many/ >/dev/null || fail 'put -r'
wait_for 120 'storing the content again repairs it' shoal 13 lost >/dev/null
must_be_same 11 b/many/70 "$work/many/70"
ok 'storing the content again repairs it'
for node in 11 12 13; do
    stop_node "$node"
done

# --- a backup repairs the lost files, and brings back no other ------------------------------------------------------

found 21 --arcs 4 --replicas 1
must shoal 21 bucket create tree layout=fs
must shoal 21 bucket create secret --encrypt
must put 21 "$work/intact.1" secret/salaries
must put 21 "$work/intact.2" b/unsaved
for name in b/renamed b/replaced b/removed tree/kept tree/removed b/unsaved tree/unsaved; do
    [ "$name" != b/unsaved ] || must shoal 21 backup "$work/backup"
    mkdir -p "$work/${name%/*}"
    marked_file "$work/$name" Marker-of-a-lost-file
    must put 21 "$work/$name" "$name"
done
must env XDG_CONFIG_HOME="$work/keyless" "$SHOAL" restore --to "$work/sealed" "$work/backup" secret
must shoal 21 mv b/renamed b/moved
must put 21 "$work/intact.2" b/replaced
must shoal 21 rm --now b/removed
must shoal 21 rm tree/removed
corrupt 21 Marker-of-a-lost-file
python3 - "$work"/sealed/secret/* "$work/21/chunks/data.mdb" <<'END' || fail 'the encrypted chunk is not corrupted'
import sys
with open(sys.argv[1], "rb") as sealed, open(sys.argv[2], "r+b") as store:
    store.seek(store.read().index(sealed.read()[1000:1032]))
    store.write(bytes(32))
END
run shoal 21 scrub --now
wait_for 120 'all files are listed' lists 21 '[.[].plain_name | select(test("renamed|removed|inode") | not)] | sort ==
    ["b/moved", "b/replaced", "b/unsaved", "secret/salaries", "tree/kept", "tree/unsaved"]'
lists 21 'all(.name != "secret/salaries")' || fail 'the name in JSON is not the stored one'
expect 7 'lost lists them' shoal 21 lost
grep -q 'needs no command' "$work/stderr" || fail 'lost does not explain the removed file of a file system'
grep -q ' secret/salaries$' "$work/stdout" || fail "lost does not decrypt: $(cat "$work/stdout")"
expect 7 'status reports them' shoal 21 status
grep -q "restart any node.*restore --lost BACKUP.*shoal undo.*shoal rm --now" "$work/stdout" ||
    fail "its advice: $(cat "$work/stdout")"

refused 2 'ambiguous' 'an ambiguous abbreviation' "$SHOAL" restore --l "$work/backup"
refused 2 'takes no name' '--lost with a name' shoal 21 restore --lost "$work/backup" b
expect 7 'a dry run' shoal 21 restore --lost -n "$work/backup"
grep -qx 'repair secret/salaries' "$work/stdout" || fail "it prints: $(cat "$work/stdout")"
expect 7 'a repair' shoal 21 restore --lost --json "$work/backup"
[ "$(result '.restored + .failed == 0 and .repaired >= 4')" = true ] || fail "its result: $(cat "$work/stdout")"
[ "$(grep 'is not repaired' "$work/stderr" | cut -d ' ' -f 2 | xargs)" = 'b/unsaved tree/unsaved' ] ||
    fail "it reports: $(cat "$work/stderr")"
must_be_same 21 b/moved "$work/b/renamed"
must_be_same 21 b/replaced "$work/intact.2"
must_be_same 21 secret/salaries "$work/intact.1"
must_be_same 21 tree/kept "$work/tree/kept"
for name in b/renamed b/removed tree/removed; do
    expect 3 "$name does not return" shoal 21 stat "$name"
done
must shoal 21 undo b/replaced
must_be_same 21 b/replaced "$work/b/replaced"
must shoal 21 undo b/unsaved
must_be_same 21 b/unsaved "$work/intact.2"
