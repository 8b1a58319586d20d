#!/bin/sh
# Nodes with one secret and a list of peers found one swarm, replace lost volumes and admit further nodes by themselves.
# The scenarios secret-* cover partitions and crashes.
# shellcheck shell=dash source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

# The addresses must be known in advance. The process id keeps them apart from those of other tests.
address() { # N
    echo "127.$((64 + $$ / 65536 % 64)).$(($$ / 256 % 256)).$(($$ % 256)):$((17440 + $1))"
}

new_secret() {
    head -c 32 /dev/urandom | od -An -v -tx1 | tr -d ' \n'
}

replica() { # N [OPTION...]
    local n=$1
    shift
    rm -f "$work/$n.port"
    mkdir -p "$work/$n"
    launch "$n" --listen "$(address "$n")" --name "pod-$n" --host "pod-$n" --arcs 4 "$@"
}

logs() { # N PATTERN
    wait_for 60 "node $1 logs: $2" grep -q -- "$2" "$work/$1.log"
}

lose() { # N...
    local n
    kill_nodes "$@"
    for n; do
        rm -r "${work:?}/$n" "$work/$n.log"
    done
}

node() { # [OPTION...]
    timeout 60 "$SHOAL" node -d "$work/refused" --listen 127.0.0.1:0 "$@" </dev/null
}

three="$(address 1),$(address 2),$(address 3)"
new_secret >"$work/secret"
echo >>"$work/secret"

# --- options --------------------------------------------------------------------------------------------------------

with_secret() { # SECRET
    (export SHOAL_SWARM_SECRET="$1" && node --peers "$three")
}

refused 2 '64 hexadecimal digits' 'a password is no secret' with_secret correct-horse-battery-staple
refused 2 'not random' 'a repetitive secret' with_secret "$(printf '0123456789abcdef%.0s' 1 2 3 4)"
refused 2 'no swarm secret can be read' 'a secret in place of its file' node --swarm-secret-file "$(cat "$work/secret")"
! grep -qF "$(cat "$work/secret")" "$work/stderr" || fail 'the error repeats the secret'
refused 2 'needs a swarm secret' 'peers without a secret' node --peers "$three"
refused 2 'need --peers' 'a size without peers' node --expect 3
refused 2 'listed twice' 'a repeated peer' node --peers a,b,a:7440
refused 2 'NAME:PORT' 'a malformed peer' node --peers 'a,http://b'
refused 2 'exceeds' 'too few peers' node --peers a,b --expect 3 --swarm-secret-file "$work/secret"
refused 2 'several entries' 'an ambiguous name' node --peers a.x,a.y --name a --swarm-secret-file "$work/secret"
refused 1 'mount its disk' 'a missing directory' node --peers a,b --swarm-secret-file "$work/secret"
[ ! -e "$work/refused" ] || fail 'a refused start has created the directory'

mkdir "$work/9"
start 9 --peers pod-9.shoal.invalid. --expect 1 --name pod-9 --arcs 1 --swarm-secret-file "$work/secret"
grep -q ' at pod-9.shoal.invalid:7440,' "$work/9.out" || fail "the node does not advertise its entry: $(cat "$work/9.out")"
stop_node 9
ok 'a node finds its entry by its name'

replica 7 --peers "$(address 7)" --expect 1 --swarm-secret-file "$work/secret"
replica 8 --peers "$(address 7)" --expect 1 --swarm-secret-file "$work/secret"
logs 8 'lists only itself'
kill_nodes 7 8
ok 'a node that could found again on its own admits no other'

# --- founding -------------------------------------------------------------------------------------------------------

export SHOAL_PEERS="$three" SHOAL_EXPECT=3 SHOAL_SWARM_SECRET_FILE="$work/secret"
replica 3
replica 1
logs 1 "waiting for $(address 2): it is unreachable"
logs 3 'this node is empty'
stop_node 3
[ "$status" -eq 0 ] || fail "a waiting node stops with status $status"
replica 3
replica 2
await 1 2 3
await_healthy 1 3
id=$(status_json 1 .swarm)
random_file "$work/file" 300000
expect 0 'three nodes have formed one swarm' put 2 "$work/file" file

# --- a lost volume --------------------------------------------------------------------------------------------------

lose 1
if [ -f /etc/fstab ] && unshare --mount true 2>/dev/null; then
    with_fstab() { # ARGUMENT...
        # shellcheck disable=SC2016 # the inner shell expands them
        unshare --mount sh -c 'mount --bind "$0" /etc/fstab && exec "$@"' "$work/fstab" timeout 60 "$SHOAL" "$@"
    }
    mkdir "$work/1"
    echo "LABEL=data $(realpath "$work/1") ext4 nofail 0 2" >"$work/fstab"
    refused 1 'not mounted; mount it, or delete its line' 'a bare mount point' \
        with_fstab node -d "$work/1" --listen "$(address 1)" --name pod-1
    [ -z "$(ls -A "$work/1")" ] || fail 'the mount point was written to'
fi
replica 1
await 1
await_healthy 1 3
[ "$(status_json 1 '[.swarm, .self, ([.members[] | select(.state != "gone") | .name] | sort[])] | join(" ")')" = \
    "$id 4 pod-1 pod-2 pod-3" ] || fail "the founder has not replaced its member: $(shoal 1 status)"
must_be_same 1 file "$work/file"
ok 'the founder has lost its volume, and has replaced its old member'

# --- a new secret, and a fourth node --------------------------------------------------------------------------------

new_secret >"$work/secret"
replica 4 --peers "$three,$(address 4)"
logs 4 "waiting for $(address 3): it has a different swarm secret"
stop_node 3
replica 3
await 3 4
await_healthy 4 4
must_be_same 4 file "$work/file"
ok 'a member with the new secret has admitted a fourth node'
