"""Checks the version handshake and unknown requests on a node's socket: socket_versions.py NODE_DIR"""

import socket
import sys

import cbor2

DATA, END, STATUS, STATUS_REPLY, RESULT, HELLO, HELLO_REPLY = 1, 2, 10, 11, 14, 40, 41
GET, STAT, BUCKETS, BUCKETS_REPLY, BUCKET_KEY = 3, 8, 25, 26, 105
ERR_VERSION = -23


def send(connection, message):
    frame = cbor2.dumps(message)
    connection.sendall(len(frame).to_bytes(4, "big") + frame)


def call(connection, *messages):
    for message in messages:
        send(connection, message)
    size = int.from_bytes(connection.recv(4, socket.MSG_WAITALL), "big")
    assert size > 0, f"the node closed the connection after {messages[0]}"
    return cbor2.loads(connection.recv(size, socket.MSG_WAITALL))


with socket.socket(socket.AF_UNIX) as node:
    node.connect(sys.argv[1] + "/shoal.sock")
    assert call(node, [200, "new"])[:2] == [RESULT, ERR_VERSION]
    assert call(node, [201], [DATA, b"x" * 1000], [END])[:2] == [RESULT, ERR_VERSION]
    assert call(node, [STATUS, "a later field"])[:2] == [RESULT, ERR_VERSION]
    assert call(node, [STATUS])[0] == STATUS_REPLY
    assert call(node, [HELLO, 1, 1])[:2] == [HELLO_REPLY, 1]
    kind, version, _ = call(node, [HELLO, 1, 99])
    assert kind == HELLO_REPLY and 2 <= version < 99
    assert call(node, [HELLO, 98, 99])[:2] == [RESULT, ERR_VERSION]
    assert call(node, [STATUS])[0] == STATUS_REPLY

    # A response without multiplexing has no records, so the requests for one are refused.
    for request in (
        [BUCKETS, "b", True, True],
        [BUCKET_KEY, "b", 0],
        [STAT, "b/f", bytes(16), True],
        [GET, "b/f", 0, 1, bytes(16), True],
    ):
        response = call(node, request)
        assert response[0] == RESULT and "for an old release" in response[2], response
    assert call(node, [BUCKETS, "", False])[0] == BUCKETS_REPLY
