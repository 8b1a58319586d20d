# Reads "file PATH" for every C file, then "include PATH LINE <-or-quote NAME" for every include; prints violations.

# The subfolders of these only group files by subject, and count as their parent.
function folder_of(path) {
    if (match(path, /^(node\/store|node\/system|node\/machine|node\/groups|node\/swarm|cli\/gateways\/s3|cli\/recovery|tests\/unit)\//)) return substr(path, 1, RLENGTH - 1)
    if (room_of(path) in rank) return parent[room_of(path)]
    return sub(/\/[^\/]*$/, "", path) ? path : "."
}

function room_of(path) {
    sub(/\/[^\/]*$/, "", path)
    return path
}

# Subfolders that count as their parent, of which each may include only the earlier ones. "." is the parent itself.
function rooms(folder, names,   list, count, i, room) {
    count = split(names, list)
    for (i = 1; i <= count; i++) {
        room = list[i] == "." ? folder : folder "/" list[i]
        rank[room] = i
        parent[room] = folder
    }
}

function allow(folder, below,   list, count, i, inner) {
    count = split(below, list)
    for (i = 1; i <= count; i++) {
        may[folder, list[i]] = 1
        for (inner in known)
            if (!(list[i] in opaque) && (list[i], inner) in may) may[folder, inner] = 1
    }
    known[folder] = 1
}

# As allow(), but the folders above this one do not inherit what is below it.
function allow_privately(folder, below) {
    allow(folder, below)
    opaque[folder] = 1
}

function except(path, headers) {
    exceptions[path] = " " headers " "
}

# A foreign header and the folders that may include it.
function foreign(pattern, folders) {
    foreign_folders[pattern] = " " folders " "
}

BEGIN {
    exists["cli/gateways/etcd/etcd.pb-c.h"] = 1 # generated in the build directory
    # The architecture: each folder and what stands right below it. In order, so that what is below is known.
    allow("crypto", "")
    allow("dht", "crypto")
    allow("node/base", "crypto")
    allow("node/port", "")
    allow("node/system", "crypto")
    allow("node/store", "node/base")
    allow("node/raft", "node/base")
    allow("node/wire", "node/base node/raft dht")
    allow("node/verdict", "node/wire")
    allow("node/machine", "node/wire node/store")
    allow("node/peers", "node/wire node/port")
    allow("node/groups", "node/peers node/machine")
    allow("node/chunks", "node/groups")
    allow("node/txns", "node/groups")
    allow("node/files", "node/chunks node/txns")
    allow("node/swarm", "node/chunks node/verdict")
    allow("node/spaces", "node/txns")
    allow("node/fs", "node/files node/spaces")
    allow("node/service", "node/fs node/swarm")
    allow("node/runtime", "node/service")
    allow("node/recovery", "node/runtime")
    allow("node/uv", "node/runtime node/store node/port node/system")
    allow("node/datadir/import", "node/store node/system dht")
    allow("node/text", "node/base node/system")
    allow("node/datadir", "node/runtime node/text")
    allow("cli/lib/core", "node/verdict")
    rooms("cli/lib/core", "link files encryption spaces .")
    except("cli/lib/core/link/call.c", "cli/lib/core/files/keyring.h")
    allow("cli/jobs/scheduler", "cli/lib/core")
    allow("cli/lib/mount", "cli/lib/core")
    allow("cli/lib", "cli/jobs/scheduler cli/lib/mount node/text")
    allow("cli/lib/export", "crypto")
    allow("cli/proc", "node/system")
    allow("cli/packaging/tarball", "cli/proc")
    allow_privately("cli/local", "node/datadir cli/lib")
    # Of cli, only lib, local, daemon and recovery reach the node's protocols. The others use libshoal, through shoal.h alone.
    allow("cli/term", "node/base dht node/text cli/local")
    allow("cli/curl", "crypto")
    allow("cli/status", "cli/term")
    allow("cli/cmd/bench", "cli/term")
    allow("cli/bucket", "cli/term")
    allow("cli/tree/plan", "cli/term")
    allow("cli/tree/disk", "cli/tree/plan cli/proc")
    allow("cli/tree/list", "cli/tree/disk cli/bucket")
    allow("cli/tree/copy", "cli/tree/list")
    allow("cli/coord", "cli/term cli/proc cli/curl")
    allow("cli/backup", "cli/tree/copy")
    rooms("cli/backup", "format . save restore merge")
    except("cli/backup/restore/load_tree.c", "cli/backup/merge/merge.h")
    allow("cli/jobs", "cli/tree/copy cli/coord")
    rooms("cli/jobs", ". submit runner agent")
    allow("cli/gateways/http", "node/base node/text")
    allow("cli/sync", "cli/tree/copy")
    allow("cli/sync/twoway", "cli/sync cli/status")
    allow("cli/sync/watch", "cli/sync/twoway cli/gateways/http")
    allow("cli/gateways/stop", "cli/term cli/proc")
    allow("cli/gateways/s3", "cli/gateways/http cli/gateways/stop cli/curl cli/bucket")
    allow("cli/gateways/web", "cli/gateways/s3 cli/jobs cli/status")
    allow("cli/gateways/mount", "cli/gateways/http cli/term cli/proc")
    allow("cli/gateways/etcd/grpc", "cli/gateways/http")
    allow("cli/gateways/etcd", "cli/gateways/etcd/grpc cli/gateways/stop")
    allow("cli/gateways/dns", "cli/gateways/http cli/coord")
    allow("cli/cmd/serve", "cli/gateways/s3 cli/coord cli/bucket")
    allow_privately("cli/router", "cli/term cli/proc node/uv")
    allow("cli/cmd/absent", "cli/sync/watch cli/coord cli/router")
    allow_privately("cli/recovery", "node/recovery node/uv node/datadir cli/lib cli/backup cli/status")
    allow("cli/cmd/files", "cli/tree/copy")
    allow("cli/cmd", "cli/recovery cli/cmd/absent cli/sync/watch cli/cmd/serve cli/gateways/dns cli/gateways/etcd cli/gateways/mount cli/gateways/web cli/jobs cli/gateways/s3 cli/status cli/cmd/bench cli/cmd/files cli/coord cli/backup")
    allow("cli", "cli/cmd")
    allow("cli/daemon", "cli/router cli/recovery node/uv node/datadir node/datadir/import cli/lib cli/tree/copy cli/coord cli/status")
    commands = "cli cli/curl cli/term cli/bucket cli/tree/plan cli/tree/disk cli/tree/list cli/tree/copy cli/sync cli/sync/twoway cli/sync/watch cli/coord cli/status cli/cmd/bench cli/backup cli/jobs cli/gateways/http cli/gateways/stop cli/gateways/s3 cli/gateways/web cli/gateways/mount cli/gateways/etcd/grpc cli/gateways/etcd cli/gateways/dns cli/cmd/serve cli/router cli/daemon cli/recovery cli/cmd cli/cmd/files"
    # Headers without protocol types that one file needs from another layer.
    except("cli/term/command.h", "cli/commands.h")
    except("cli/proc/descendants.c", "node/base/backoff.h")
    except("cli/lib/local_tree.c", "cli/tree/disk/node_guard.h cli/tree/disk/secret_file.h cli/tree/list/ignore_text.h cli/tree/plan/own_names.h")
    except("cli/backup/merge/merge_buckets.c", "cli/gateways/s3/auth/policy.h")
    except("cli/backup/merge/merge_keys.c", "cli/gateways/s3/auth/key_admin.h")
    except("cli/bucket/namesakes.c", "cli/gateways/s3/auth/key_admin.h")
    except("cli/backup/merge/merge_spaces.c", "cli/gateways/etcd/hidden_keys.h")
    except("cli/cmd/absent/s3.c", "cli/gateways/s3/buckets/rule_commands.h")
    except("cli/cmd/serve.c", "node/datadir/datadir.h")
    except("cli/lib/mount/mount.h", "cli/lib/shoal_fs.h")
    except("tests/sync/folder.c", "cli/lib/shoal_gateway.h cli/lib/shoal_storage.h")
    except("tests/sync/one_way/world.c", "cli/sync/watch/internal.h")
    except("tests/fuzz/fuzz_sync_base.c", "cli/sync/twoway/merge_internal.h")
    except("tests/fuzz/fuzz_sync_confirmed.c", "cli/sync/twoway/merge_internal.h")
    except("tests/sync/two_way/world.c", "cli/sync/watch/internal.h cli/sync/twoway/status_internal.h")
    except("tests/sync/two_way/episodes.c", "cli/sync/twoway/internal.h")
    except("tests/fuzz/fuzz_sync_summary.c", "cli/status/sync_summary.h cli/term/format.h")
    except("tests/sync/two_way/downloads.c", "cli/sync/twoway/flush_internal.h cli/sync/twoway/parts_internal.h")
    except("simnet/disasters/mirror.c", "cli/tree/plan/past.h")
    except("simnet/disasters/copiers.c", "cli/backup/retention.h")
    except("cli/main.c", "node/datadir/descriptors.h")
    allow("simnet/station", "node/peers")
    allow("simnet/world", "node/recovery cli/jobs/scheduler cli/lib/mount")
    allow("simnet/judges", "simnet/world")
    allow("simnet/swarm", "simnet/judges simnet/station")
    allow("simnet/faults", "simnet/swarm")
    allow("simnet/runner", "simnet/faults")
    allow("simnet/disasters", "simnet/runner")
    allow("simnet/scenarios", "simnet/disasters")
    allow("simnet/absences", "simnet/runner")
    allow("simnet", "simnet/scenarios simnet/absences")
    allow("tests/unit", "node/uv simnet cli cli/daemon")
    allow("tests/sim", "simnet tests/unit")
    allow("tests/port", "node/uv simnet/world tests/unit")
    allow("tests/fuzz", "simnet/scenarios tests/unit cli/gateways/s3 cli/gateways/dns cli/gateways/etcd")
    allow("tests/e2e", "cli cli/daemon node/uv simnet")
    allow("tests/sync", "cli simnet/world")
    allow("tests/sync/one_way", "tests/sync")
    allow("tests/sync/two_way", "tests/sync")
    allow("tests/windows", "simnet tests/unit")
    allow("tests/windows/include", "")
    allow("tests/e2e/powercut", "")
    allow("tests/e2e/preload", "")
    allow("tests/bench", "node/uv simnet cli/lib cli/gateways/s3")
    may["node/store", "node/system"] = 1 # last, so that the logic above the store does not inherit it

    foreign("^uv\\.h$", "node/system node/uv cli/lib cli/sync/twoway cli/sync/watch cli/gateways/http cli/gateways/stop cli/gateways/s3 cli/gateways/web cli/gateways/mount cli/gateways/etcd/grpc cli/gateways/etcd cli/cmd/serve cli/router tests/unit tests/port tests/e2e tests/bench")
    foreign("^jansson\\.h$", commands)
    foreign("^utf8proc\\.h$", "node/base cli/tree/plan cli/tree/copy cli/gateways/etcd")
    foreign("^lmdb\\.h$", "node/store tests/unit")
    foreign("^zstd", "node/store cli/backup tests/unit")
    foreign("^sodium(\\.h|/)", "crypto node/system node/uv cli/gateways/http cli/gateways/s3 tests/unit tests/fuzz")
    foreign("^microhttpd\\.h$", "cli/gateways/http")
    foreign("^ldns/", "cli/gateways/dns")
    foreign("^(miniupnpc/|natpmp\\.h$)", "cli/router")
    foreign("^nghttp2/", "cli/gateways/etcd/grpc tests/unit")
    foreign("^protobuf-c/", "cli/gateways/etcd/grpc cli/gateways/etcd tests/unit tests/fuzz")
    foreign("^(expat\\.h$|openssl/)", "cli/gateways/s3")
    foreign("^cbor(\\.h|/)", "node/base")
    # The world outside: only through a port. (bsd/sys/queue.h is a set of macros.)
    world = commands " node/datadir node/datadir/import cli/lib cli/local cli/proc cli/packaging/tarball node/system node/text " \
        "node/uv node/store simnet simnet/world simnet/judges simnet/swarm simnet/runner simnet/scenarios " \
        "tests/windows tests/windows/include tests/unit tests/port tests/sim tests/sync tests/sync/one_way tests/sync/two_way tests/fuzz tests/e2e tests/e2e/powercut tests/e2e/preload tests/bench"
    foreign("^(unistd|fcntl|signal|poll|pthread|threads|dirent|netdb|time|syslog)\\.h$", world)
    foreign("^dlfcn\\.h$", "tests/unit tests/e2e/powercut tests/e2e/preload") # the product uses crypto/library.h
    foreign("^(sys|net|netinet|arpa|linux)/", world)
    except("node/system/macos/include/additions.h", "dlfcn.h")
    except("node/system/windows/libc/dlfcn.c", "dlfcn.h")
    except("crypto/library.c", "dlfcn.h")
    except("crypto/libcrypto.h", "openssl/evp.h openssl/md5.h openssl/sha.h")
    except("crypto/cpu_internal.h", "sys/platform/x86.h") # processor features; no system call
}

$1 == "file" {
    exists[$2] = 1
    next
}

{
    path = $2; line = $3; quote = $4; name = $5
    folder = folder_of(path)
    if (!(folder in known)) {
        if (folder !~ /^tests\/.*\/data/) print path ":" line ": the folder " folder " is not in includes.awk"
        next
    }
    if (quote == "<") {
        if (index(exceptions[path], " " name " ")) next
        for (pattern in foreign_folders)
            if (name ~ pattern && index(foreign_folders[pattern], " " folder " ") == 0)
                print path ":" line ": <" name "> may not be included in " folder
        next
    }
    below = folder_of(name)
    tests = folder ~ /^tests\//
    if (path ~ /^cli\/lib\/shoal(_[a-z0-9]+)?\.h$/ && ("cli/lib/" name) in exists && name ~ /^shoal/)
        ; # the public headers are installed side by side
    else if (!(name in exists))
        print path ":" line ": \"" name "\" is no file of this project, named from the top of the tree"
    else if (below == folder && room_of(path) in rank && rank[room_of(name)] > rank[room_of(path)] &&
             !index(exceptions[path], " " name " "))
        print path ":" line ": " room_of(path) " may not include \"" name "\""
    else if (below == folder || (tests && below ~ ("^" folder "/")))
        ; # a neighbour, or test data beside its test
    else if ((name ~ /^cli\/lib\/shoal(_[a-z0-9]+)?\.h$/ && index(" " commands " ", " " folder " ")) || index(exceptions[path], " " name " "))
        ; # the library's interface, or a listed exception
    else if (!((folder, below) in may))
        print path ":" line ": " folder " may not include \"" name "\""
    else if (name ~ /internal\.h$/ && folder != "tests/unit" && path != "tests/e2e/read_rows.c" &&
             path != "tests/fuzz/fuzz_remote.c" && path != "tests/fuzz/fuzz_fs.c")
        print path ":" line ": \"" name "\" is for " below " alone"
    # What it shows to others, and to whom.
    if (name ~ /\.h$/ && below != folder && !tests) outside[name] = 1
    if (name ~ /\.h$/ && path ~ /\.h$/) includes[path] = includes[path] " " name
}

# A header that only its folder includes says so by its name. What a shown header includes is shown as well.
END {
    do {
        changed = 0
        for (header in outside) {
            count = split(includes[header], list)
            for (i = 1; i <= count; i++)
                if (!(list[i] in outside)) { outside[list[i]] = 1; changed = 1 }
        }
    } while (changed)
    for (header in exists)
        if (header ~ /^(crypto|dht|node|cli\/lib\/core|cli\/jobs\/scheduler)\/.*\.h$/ && header !~ /internal\.h$|\/include\// && !(header in outside))
            print header ": only " folder_of(header) " includes it: its name has to end with internal.h"
}
