"""Checks how a node refuses old clients and unknown requests on its socket: socket_versions.py NODE_DIR"""

import socket
import sys

import cbor2

DATA, END, STATUS, STATUS_REPLY, RESULT, MULTIPLEX, OPEN, SELECT = 1, 2, 10, 11, 14, 46, 47, 48
ERR_REFUSED, ERR_VERSION = -15, -23
OLDEST = 7


def connect():
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(sys.argv[1] + "/shoal.sock")
    return connection


def call(connection, *messages):
    frames = [cbor2.dumps(message) for message in messages]
    connection.sendall(b"".join(len(frame).to_bytes(4, "big") + frame for frame in frames))
    while True:
        size = int.from_bytes(connection.recv(4, socket.MSG_WAITALL), "big")
        assert size > 0, f"the node closed the connection after {messages}"
        response = cbor2.loads(connection.recv(size, socket.MSG_WAITALL))
        if response[0] != SELECT:
            return response


def opening(request, protocol=OLDEST):
    return [OPEN, request, 65536, 0, 0, False, False, False, protocol]


def advises_upgrade(response):
    return response[:2] == [RESULT, ERR_REFUSED] and "upgrade the client" in response[2]


with connect() as node:
    assert advises_upgrade(call(node, [STATUS]))

with connect() as node:
    assert call(node, [MULTIPLEX, bytes(16)])[:2] == [RESULT, 0]
    assert call(node, opening(1), [200, "new"])[:2] == [RESULT, ERR_VERSION]
    assert call(node, opening(2), [201], [DATA, b"x" * 1000], [END])[:2] == [RESULT, ERR_VERSION]
    assert call(node, opening(3), [STATUS, "a later field"])[:2] == [RESULT, ERR_VERSION]
    assert advises_upgrade(call(node, opening(4, OLDEST - 1), [STATUS]))
    assert call(node, opening(5), [STATUS])[0] == STATUS_REPLY
    assert call(node, opening(6, 99), [STATUS])[0] == STATUS_REPLY
