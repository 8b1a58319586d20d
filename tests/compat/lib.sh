# Shared by the compatibility tests and by make_fixtures.sh. Source it after tests/e2e/lib.sh.
# shellcheck shell=dash disable=SC2154,SC2034 # Variables are shared with tests/e2e/lib.sh and the tests.
compat=$(cd "$e2e/../compat" && pwd)
export TZ=UTC
# shellcheck source=tests/e2e/upgrade_lib.sh
. "$e2e/upgrade_lib.sh"

# unpack ARCHIVE: replaces the node directories in $work with those of a fixture, and lists them in $nodes.
unpack() {
    rm -rf "${work:?}"/[123] "$work"/*.pid "$work"/*.port
    tar -xJf "$1" -C "$work" --no-same-owner || fail "cannot unpack $1"
    nodes=$(cd "$work" && echo [123])
}

# Prints a free port. A closed connection stays in TIME_WAIT there, so for a minute the kernel gives the port only to a
# server that names it.
reserve_port() {
    /usr/bin/python3 -c 'import socket
server = socket.create_server(("127.0.0.1", 0))
client = socket.create_connection(server.getsockname())
server.accept()[0].close()
print(server.getsockname()[1])'
}

# launch_unpacked N...: launches these nodes on free ports, with $unpacked_options. They remember other ports, so each is
# given the new ones of all $nodes.
launch_unpacked() {
    local node peers=
    for node in $nodes; do
        [ -f "$work/$node.port" ] || reserve_port >"$work/$node.port"
        peers="$peers --peer 127.0.0.1:$(cat "$work/$node.port")"
    done
    for node; do
        # shellcheck disable=SC2086 # a list
        launch "$node" $peers ${unpacked_options:-}
    done
}

# Starts all unpacked nodes. A swarm that is older than the previous release serves clients once it has upgraded itself.
start_unpacked() {
    # shellcheck disable=SC2086 # a list
    set -- $nodes
    launch_unpacked "$@"
    await "$@"
    await_protocol "$previous_protocol" "$@"
    await_healthy 1 $#
}

stop_unpacked() {
    local node
    for node in $nodes; do
        stop_node "$node"
        [ "$status" -eq 0 ] || fail "node $node stopped with status $status"
    done
}

# contents N: prints the stored data as node N serves it. Fields are picked by name, so that later releases may add
# others. Nothing that expires is printed.
contents() {
    local n=$1 bucket name version space
    for bucket in files kept other; do
        shoal "$n" ls -r --json "$bucket/"
    done | jq -r '.[].name' | while read -r name; do
        shoal "$n" stat --json "$name"
        case $name in
        */) ;;
        *) echo "\"$(shoal "$n" get "$name" - | sha256sum)\"" ;;
        esac
    done | jq -rc 'strings // {name, size, modified, version, digest, composed, chunks, inline, type, mode, changed, meta}'
    shoal "$n" ls -r --versions --json kept/ | jq -r '.[] | "\(.version) \(.name)"' | while read -r version name; do
        echo "$name $version $(shoal "$n" get --version "$version" "$name" - | sha256sum)"
    done
    shoal "$n" bucket --json stat kept | jq -c '{name, versions, keep_seconds, files_max, size_max}'
    for space in config bank; do
        shoal "$n" kv --json ls "$space" | jq -c '.[] | {key, value, revision, created, version}'
        shoal "$n" space --json stat "$space" | jq -c '{name, keys, size, size_max}'
    done
    shoal "$n" counter get visits
    shoal "$n" queue ls jobs
    status_json "$n" '{swarm, replicas, arcs: .arcs.total,
        members: [.members[] | select(.state == "up") | {node, name, id, zone, capacity}]}' -c
}

# records N: prints the clients, S3 keys and jobs, which exist from 0.3.0 on, in the same way.
records() {
    shoal "$1" client ls --json | jq -c '.[] | {name, access, prefixes, key, created_by, created, ticket, expires}'
    shoal "$1" key show --secret --json app |
        jq -c '{name, access_key, secret_key, created, create_buckets, rights: [.rights[] | {bucket, prefix, allow, deny}]}'
    shoal "$1" job show --json worker | jq -c '{name, kind, command, generation, submitted, on, environment, inputs, settings}'
}

# rows SET: prints the rows of the unpacked nodes, as the code of this tree reads and writes them.
rows() {
    local node
    tar -xJf "$1/founded.tar.xz" -C "$work" --no-same-owner || return 1
    for node in $nodes; do
        echo "node $node"
        "$TOOLS/read_rows" "$work/$node" "$work/founded" || return 1
    done
}

# Prints the LOCAL and CHUNKS rows of the unpacked nodes in the same way.
local_rows() {
    local node
    for node in $nodes; do
        echo "node $node"
        "$TOOLS/read_rows" "$work/$node" || return 1
    done
}

# pack ARCHIVE NODE...
pack() {
    local archive=$1
    shift
    tar -C "$work" --sparse --owner=0 --group=0 --numeric-owner --exclude='*.sock' -cf - "$@" | xz -9 >"$archive"
}

# tree_listing DIRECTORY: prints what a restore must reproduce. Owners are in the lines that begin with "owner".
tree_listing() (
    cd "$1" || exit 1
    {
        find . -mindepth 1 -printf 'entry %P: %y %m %Ts %l\nowner %P: %U:%G\n'
        find . -type f -printf 'links %P: %n\n' -exec sha256sum {} \;
        find . -type f -size +1024k -printf '%b %P\n' | awk '$1 <= 256 { print "sparse", $2 }'
        find . -mindepth 1 -exec getfattr -h -d -e hex {} + | awk '/^# file/ { f = $3; sub(/^\.\//, "", f) } /=/ { print "xattr", f, $0 }'
    } | sort | cat -v
)
