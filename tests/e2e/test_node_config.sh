#!/bin/sh
# The options that a system service uses: --config, --group and --service.
# shellcheck source=tests/e2e/lib.sh
. "$(dirname "$0")/lib.sh"

conf=$work/node.conf

bad_config() { # TEXT PHRASE WHAT
    printf '%b' "$1" >"$conf"
    refused 2 "$2" "$3" "$SHOAL" node -d "$work/none" --config "$conf"
}

bad_config '# comment\n\nzoen = a\n' "node.conf:3: unknown setting 'zoen'" "a misspelt name"
bad_config 'zone = a\r\nlisten = nonsense\r\n' 'node.conf:2: listen nonsense: expected HOST:PORT' "a bad value"
bad_config 'zone = a\nzone = b\n' 'node.conf:2: zone is already set on line 1' "a name set twice"
bad_config 'zone = "a\n' 'node.conf:1: zone: unmatched quote' "an open quote"
bad_config '[node]\n' 'node.conf:1: syntax error' "a section"
bad_config 'data = here\n' 'node.conf:1: data: expected an absolute path' "a relative directory"
bad_config 'join = secret\n' 'node.conf:1: join is not allowed in a file' "a ticket in the file"
bad_config '# comment\r\rzoen = a\r' "node.conf:3: unknown setting 'zoen'" "CR line ends"
bad_config '\0377\0376z\0000=\0000a\0000' "node.conf:1: unknown setting 'z'" "UTF-16"
bad_config 'zone = a\0000\0000' 'node.conf: line 1 has a zero byte' "binary content"
refused 2 'at most 16384 bytes' "an endless file" "$SHOAL" node -d "$work/none" --config /dev/zero
refused 2 'cannot open .*missing' "a missing file" "$SHOAL" node -d "$work/none" --config "$work/missing"

refused 1 'holds no node' "a directory without a node" "$SHOAL" node -d "$work/none"
refused 78 'holds no node' "the same as a service" "$SHOAL" node -d "$work/none" --service
printf 'data = "%s/a b"\n' "$work" >"$conf"
refused 1 "$work/a b holds no node" "the file names the directory" env -u HOME "$SHOAL" node --config "$conf"

printf '\357\273\277# A node\r\n  Name="first" # quoted\r\nzone attic\r\n--capacity=1GiB\r\nout_after: 1h\r\n' >"$conf"
printf 'listen = 127.0.0.1:1\r\ndata = /nonexistent\r\ngroup = %s' "$(id -gn)" >>"$conf"
found 1 --arcs 4 --config "$conf" --zone cellar
[ "$(cat "$work/1.port")" != 1 ] || fail "the file overrides an earlier --listen"
has_settings() {
    [ "$(status_json 1 '.members[0] | "\(.name) \(.zone)"')" = "first cellar" ]
}
wait_for 20 "the name from the file and the zone from the command line" has_settings
ok "a file with a BOM, CRLF, comments and quotes is read, and the command line overrides it"

[ "$(stat -c %a "$work/1" "$work/1/shoal.sock" | xargs)" = "710 660" ] || fail "the group cannot reach the socket"
[ -z "$(find "$work/1" -mindepth 1 ! -type s -perm /077)" ] || fail "the group can read files of the node"
stop_node 1
start 1
[ "$(stat -c %a "$work/1/shoal.sock")" = 600 ] || fail "the socket is shared without --group"
ok "--group shares the socket and no file"

# --- common spellings ---

bad_config 'discovery = maybe\n' 'expected on or off' "a switch that is neither"
bad_config 'listen = :\n' 'expected HOST:PORT' "an address without a port"
for text in 'listen = :7440' 'listen = *:7440' 'discovery = false' 'discovery = No' 'discovery = 1' 'group = 54321'; do
    echo "$text" >"$conf"
    refused 1 'holds no node' "'$text' is accepted" "$SHOAL" node -d "$work/none" --config "$conf"
done

# --- modes and links ---

mkdir -m 775 "$work/project" "$work/project/identity" "$work/project/log"
expect 1 "a mistyped directory is refused" shoal project node --listen 127.0.0.1:0
[ "$(stat -c %a "$work/project/identity" "$work/project/log" | xargs)" = "775 775" ] || fail "its entries were changed"

stop_node 1
chmod -R a+rX "$work/1"
start 1
[ -z "$(find "$work/1" -mindepth 1 -perm /077)" ] || fail "the node's files stay readable"
grep -q "other users could read the node's key" "$work/1.log" || fail "the exposed key is not reported"
stop_node 1
for store in log meta chunks; do
    mv "$work/1/$store" "$work/away" && ln -s "$work/disk/$store" "$work/1/$store"
    refused 1 "/1/$store is a link to $work/disk/$store: .*mount its disk" "$store/ as a dangling link" \
        shoal 1 node --listen 127.0.0.1:0
    rm "$work/1/$store" && mv "$work/away" "$work/1/$store"
done
mv "$work/1/chunks" "$work/away" && : >"$work/1/chunks"
refused 1 'check that chunks/ is a writable directory' "chunks/ as a file" shoal 1 node --listen 127.0.0.1:0
