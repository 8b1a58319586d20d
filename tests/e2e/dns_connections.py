"""dns_connections.py PORT CHECK: tests the TCP connections of 'shoal dns' on loopback. The service web must exist."""

import socket
import struct
import sys

PORT = int(sys.argv[1])
CONNECTIONS_MAX = 256


def connect() -> socket.socket:
    return socket.create_connection(("127.0.0.1", PORT), timeout=120)


def query(number: int) -> bytes:
    message = struct.pack("!6H", number, 0, 1, 0, 0, 0) + b"\3web\7service\5shoal\0" + struct.pack("!2H", 33, 1)
    return struct.pack("!H", len(message)) + message


def receive(connection: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        part = connection.recv(size - len(data))
        assert part, "the gateway has closed the connection"
        data += part
    return data


def expect_response(connection: socket.socket, number: int) -> None:
    (size,) = struct.unpack("!H", receive(connection, 2))
    echoed, flags, _, answers = struct.unpack_from("!4H", receive(connection, size))
    assert (echoed, flags) == (number, 0x8400)
    assert answers > 0


def expect_close(connection: socket.socket) -> None:
    assert connection.recv(1) == b""


def pipeline() -> None:
    """One query arrives in parts, and many at once before a half-close. Other clients are served meanwhile."""
    with connect() as connection:
        connection.sendall(query(0)[:1])
        with connect() as other:
            other.sendall(query(7))
            expect_response(other, 7)
        connection.sendall(query(0)[1:] + b"".join(query(number) for number in range(1, 300)))
        connection.shutdown(socket.SHUT_WR)
        for number in range(300):
            expect_response(connection, number)
        expect_close(connection)
    with connect() as connection:
        connection.sendall(b"\xff\xff")
        expect_close(connection)


def limits() -> None:
    """Clients that are idle, send half a query or do not read keep nobody out, and are disconnected."""
    with connect() as unread:
        unread.sendall(query(1) * 500)
        with connect() as other:
            other.sendall(query(2))
            expect_response(other, 2)
    idle = [connect() for _ in range(CONNECTIONS_MAX + 20)]
    with connect() as late:
        late.sendall(query(3))
        expect_response(late, 3)
        late.sendall(query(4)[:9])
        for connection in [*idle, late]:
            expect_close(connection)


{"pipeline": pipeline, "limits": limits}[sys.argv[2]]()
