#!/bin/sh
# 'get' notices when the bytes of a composed file change on their way from the node.
# shellcheck shell=dash source=tests/e2e/lib.sh disable=SC2015 # fail exits
. "$(dirname "$0")/lib.sh"
found 1 --arcs 4
cd "$work" || exit 1

# This relay stands in for a node with bad memory: it turns every byte 0xAA of a long run into 0xAB.
mkdir relay
python3 - relay/shoal.sock 1/shoal.sock <<'EOF' &
import socket, sys, threading
def pump(source, sink):
    while data := source.recv(1 << 20):
        sink.sendall(data.replace(b"\xaa" * 64, b"\xab" * 64))
    sink.shutdown(socket.SHUT_WR)
threading.excepthook = lambda _: None
listener = socket.create_server(sys.argv[1], family=socket.AF_UNIX)
open("listening", "w").close()
while True:
    client, node = listener.accept()[0], socket.socket(socket.AF_UNIX)
    node.connect(sys.argv[2])
    for ends in (client, node), (node, client):
        threading.Thread(target=pump, args=ends).start()
EOF
pids="$pids $!"
wait_for 30 "the relay listens" test -e listening

random_file sound 1100000
head -c 50000 /dev/zero | tr '\0' '\252' >fragile
for part in sound fragile; do
    put 1 "$part" "$part" >/dev/null && shoal 1 compose "with-$part" sound "$part" sound >/dev/null || fail "cannot compose"
    [ "$(stat_json 1 "with-$part" .composed)" = true ] || fail "the file has the digest of its content"
done
expect 0 "an intact composed file" get relay with-sound copy
cat sound sound sound | cmp -s - copy || fail "its bytes differ"
refused 1 'corrupt' "a composed file that was changed in transit" get relay with-fragile broken
[ ! -e broken ] || fail "the corrupt file was kept"
