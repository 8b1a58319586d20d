"""Records what a client and a node send each other on the local socket, and replays the client's side.

    socket_exchange.py record PROGRAM NODE_DIR RECORDING
    socket_exchange.py replay NODE_DIR RECORDING
    socket_exchange.py refuse NODE_DIR RECORDING

All run against the fixture `stopped`. A response that depends only on stored data must come back byte for byte. Any
other must have the recorded shape: the same message kind, number of fields and field types. The order counts only
within each request, and flow control is ignored. With `refuse`, every request must get the advice to upgrade its client.
"""

import collections
import json
import os
import select
import socket
import subprocess
import sys
import tempfile
import threading
import time

import cbor2

SOCKET = "shoal.sock"
TIMEOUT_SECONDS = 60
RESULT = 14  # The kind of the message whose first field is a status.
VERSION_FIELDS = 4, 6  # The places of the socket's and the swarm's protocol in the response to MULTIPLEX.
ERR_REFUSED = -15
OPEN, SELECT, CREDIT, PING, PONG = 47, 48, 50, 51, 52

# How the response is compared, the command, and its standard input.
COMMANDS = [
    ("exact", "get files/tree/small -", ""),
    ("exact", "get --range 1048570-1048590 files/tree/chunks -", ""),
    ("exact", "ls -r --json files/tree/", ""),
    ("exact", "ls --versions kept/", ""),
    ("shape", "ls -r --at 1s kept/", ""),
    ("shape", "get files/missing -", ""),
    ("shape", "stat files/copy", ""),
    ("shape", "status", ""),
    ("shape", "peers", ""),
    ("shape", "invite", ""),
    ("shape", "invite --list", ""),
    ("shape", "ok-to-stop 2", ""),
    ("shape", "scrub --now", ""),
    ("shape", "put --meta a=b - new/file", "content"),
    ("shape", "put --if-absent - new/file", "again"),
    ("shape", "cp new/file new/copy", ""),
    ("shape", "mv new/copy new/moved", ""),
    ("shape", "compose new/both new/file new/moved", ""),
    ("shape", "rm new/file", ""),
    ("shape", "undo new/file", ""),
    ("shape", "bucket set new versions=2", ""),
    ("shape", "bucket stat kept", ""),
    ("shape", "bucket create open public=yes expire=7d", ""),
    ("shape", "kv put new key value", ""),
    ("shape", "kv get config color", ""),
    ("shape", "kv ls config", ""),
    ("shape", "counter add visits", ""),
    ("shape", "space set new size=1MiB", ""),
    ("shape", "space stat config", ""),
    ("shape", "upgrade", ""),
    ("shape", "upgrade hold", ""),
    ("shape", "upgrade resume", ""),
    ("shape", "upgrade finalize", ""),
    ("shape", "client ls", ""),
    ("shape", "invite --client --name another", ""),
    ("shape", "client revoke reader", ""),
    ("shape", "bucket set new compress=zstd", ""),
    ("shape", "du --stored kept/", ""),
    ("shape", "web token", ""),
    ("shape", "bandwidth --priority clients", ""),
    ("shape", "abandon", ""),
    ("shape", "yield", ""),
    ("shape", "lost --record", ""),
    ("shape", "lost --accept", ""),
    ("shape", "sync --folders files/tree/ new/synced/", ""),
    ("shape", "txn", '{"space": "new", "then": [{"put": "a", "value": "b"}, {"file": "new/txn", "text": "c"}]}'),
]


def connect(node_dir):
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(TIMEOUT_SECONDS)
    connection.connect(os.path.join(node_dir, SOCKET))
    return connection


def read_frame(connection):
    """Returns the next frame with its length prefix, or b"" at the end of the stream."""
    frame, size = b"", 4
    while len(frame) < size:
        more = connection.recv(size - len(frame))
        if not more:
            return b""
        frame += more
        if len(frame) == 4:
            size += int.from_bytes(frame, "big")
    return frame


def relay(client, node, frames):
    with client, node:
        while True:
            source = select.select([client, node], [], [])[0][0]
            frame = read_frame(source)
            if not frame:
                return
            frames.append(("> " if source is client else "< ") + frame.hex())
            (node if source is client else client).sendall(frame)


def record(program, node_dir, path):
    exchanges = []
    with tempfile.TemporaryDirectory() as proxy, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(os.path.join(proxy, SOCKET))
        listener.listen()
        for compare, command, stdin in COMMANDS:
            process = subprocess.Popen(
                [program, *command.split()],
                env={"SHOAL_DATA": proxy},
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
            process.stdin.write(stdin.encode())
            process.stdin.close()
            while process.poll() is None:
                if select.select([listener], [], [], 0.05)[0]:
                    frames = []
                    exchanges.append({"command": command, "compare": compare, "frames": frames})
                    threading.Thread(target=relay, args=(listener.accept()[0], connect(node_dir), frames)).start()
    with open(path, "w") as out:
        json.dump(exchanges, out, indent=1)
        out.write("\n")


def shape(item):
    """The types in an item. Rows count once for each distinct shape, because their number may vary."""
    if not isinstance(item, list):
        return type(item).__name__
    if all(isinstance(row, list) for row in item):
        return sorted({repr(shape(row)) for row in item})
    return [shape(field) for field in item]


def comparable(frame, compare):
    message = cbor2.loads(frame[4:])
    if compare == "exact":
        return frame
    return message[: 2 if message[0] == RESULT else 1], shape(message)


def as_of(recorded, frame):
    """Lowers the protocols in a response to MULTIPLEX to the recorded ones. Clients accept any that is newer."""
    old, new = cbor2.loads(recorded[4:]), cbor2.loads(frame[4:])
    if old[0] == new[0] == RESULT:
        for field in VERSION_FIELDS:
            new[field] = min(old[field], new[field])
    return frame[:4] + cbor2.dumps(new)


class Responses:
    """Sorts the frames that a node has sent by their request. The response to MULTIPLEX belongs to request 0."""

    def __init__(self):
        self.selected, self.frames = 0, collections.defaultdict(collections.deque)

    def add(self, frame):
        kind, *rest = cbor2.loads(frame[4:])
        if kind == SELECT:
            self.selected = rest[0]
        elif kind not in (CREDIT, PING, PONG):
            self.frames[self.selected].append(frame)

    def read(self, request, node):
        """Returns the next frame of this request, or b"" at the end of the stream."""
        while not self.frames[request]:
            if not (frame := read_frame(node)):
                return b""
            self.add(frame)
        return self.frames[request].popleft()


def find_difference(node_dir, exchange):
    expected, received = Responses(), Responses()
    negotiates = True
    with connect(node_dir) as node:
        for line in exchange["frames"]:
            recorded = bytes.fromhex(line[2:])
            if line[0] == ">":
                node.sendall(recorded)
                continue
            expected.add(recorded)
            if not expected.frames[expected.selected]:
                continue
            frame = received.read(expected.selected, node)
            if frame and negotiates:
                frame, negotiates = as_of(recorded, frame), False
            wanted = comparable(expected.frames[expected.selected].popleft(), exchange["compare"])
            got = comparable(frame, exchange["compare"]) if frame else "a closed connection"
            if got != wanted:
                return f"{exchange['command']}:\n  recorded {wanted}\n  received {got}"
    return None


def replay(node_dir, path):
    with open(path) as recording:
        exchanges = json.load(recording)
    for exchange in exchanges:
        # A node rightly refuses ok-to-stop while a replica is behind, as after a start or the preceding writes.
        deadline = time.monotonic() + (TIMEOUT_SECONDS if exchange["command"].startswith("ok-to-stop") else 0)
        while difference := find_difference(node_dir, exchange):
            if time.monotonic() >= deadline:
                sys.exit(difference)
            time.sleep(0.2)
    print(f"{len(exchanges)} connections replayed")


def refuse(node_dir, path):
    with open(path) as recording:
        exchanges = json.load(recording)
    for exchange in exchanges:
        frames = [bytes.fromhex(line[2:]) for line in exchange["frames"] if line[0] == ">"]
        messages = [cbor2.loads(frame[4:]) for frame in frames]
        received = Responses()
        with connect(node_dir) as node:
            node.sendall(b"".join(frames))
            for request in (message[1] for message in messages if message[0] == OPEN):
                response = cbor2.loads(received.read(request, node)[4:])
                if response[:2] != [RESULT, ERR_REFUSED] or "upgrade the client" not in response[2]:
                    sys.exit(f"{exchange['command']}: received {response}")
    print(f"{len(exchanges)} connections refused")


if __name__ == "__main__":
    {"record": record, "replay": replay, "refuse": refuse}[sys.argv[1]](*sys.argv[2:])
