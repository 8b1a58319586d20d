"""fairness.py PORT KEY_FILE PID...: the measurements of fairness.sh, on the objects bench/large and bench/small."""

import contextlib
import json
import os
import pathlib
import selectors
import socket
import statistics
import sys
import time
import types

import signing

MIB = 1 << 20
PORT = int(sys.argv[1])
KEY = types.SimpleNamespace(**json.loads(pathlib.Path(sys.argv[2]).read_text()))
BUFFER = bytearray(MIB)


def download(name: str) -> socket.socket:
    headers = {"host": f"127.0.0.1:{PORT}", "connection": "close"}
    signing.sign(KEY, "GET", f"/bench/{name}", headers, b"")
    connection = socket.create_connection(("127.0.0.1", PORT))
    connection.sendall(signing.head_bytes("GET", f"/bench/{name}", headers))
    return connection


def discard(connection: socket.socket) -> int:
    return connection.recv_into(BUFFER, MIB, socket.MSG_TRUNC)


def server_seconds() -> float:
    stats = [pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in sys.argv[3:]]
    return sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK")


def shares(count: int, mean_bytes: int) -> None:
    """Ends early when one download is complete, because the others would then get its share."""
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        received = {stack.enter_context(download("large")): 0 for _ in range(count)}
        for connection in received:
            selector.register(connection, selectors.EVENT_READ, connection)
        began, size = server_seconds(), 1
        while size > 0 and sum(received.values()) < count * mean_bytes:
            for ready, _ in selector.select():
                received[ready.data] += (size := discard(ready.data))
        seconds, mean = server_seconds() - began, statistics.mean(received.values())
    least, most = min(received.values()) / mean, max(received.values()) / mean
    cost = seconds / (count * mean / 1024 / MIB)
    print(f"{count} downloads: {least:.2f} to {most:.2f} of an equal share, {cost:.1f} s of the servers' CPU a GiB")


def small_read_seconds() -> float:
    began, size = time.monotonic(), 0
    with download("small") as connection:
        while more := discard(connection):
            size += more
    assert size > MIB, "the request has failed"
    return time.monotonic() - began


def beside_stalled(count: int) -> None:
    """The first read begins as soon as each stalled download has a byte."""
    with contextlib.ExitStack() as stack:
        for connection in [stack.enter_context(download("large")) for _ in range(count)]:
            connection.recv(1)
        first, *later = [small_read_seconds() for _ in range(10)]
    print(f"1 MiB beside {count} stalled downloads: {first:.3f} s, then {statistics.median(later):.3f} s")


for streams in (1, 16, 48):
    shares(streams, max(32, 256 // streams) * MIB)
for stalled in (0, 200):
    beside_stalled(stalled)
