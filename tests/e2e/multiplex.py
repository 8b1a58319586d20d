"""Speaks the socket protocol frame by frame, also as no library would: multiplex.py NODE_DIR CHECK..."""

import collections
import concurrent.futures
import contextlib
import errno
import io
import os
import resource
import socket
import sys
import time
from pathlib import Path

import cbor2

sys.path.append(str(Path(__file__).resolve().parents[1] / "shared"))
from waiting import wait_for

PUT, DATA, END, GET, HEAD, LS, LIST, STAT, STAT_REPLY, STATUS, STATUS_REPLY, RESULT = 0, 1, 2, 3, 4, 6, 7, 8, 9, 10, 11, 14
TRANSACT, SPACE_REPLY, KEYS, WATCH, CHANGES = 29, 30, 31, 32, 33
MULTIPLEX, OPEN, SELECT, CANCEL, CREDIT, PING, PONG = range(46, 53)
COMMIT, FS_CHANGE, FS_SETXATTR = 39, 102, 40
SHARED_DATA, FREE_SLOTS, SPACE_PAGE = 111, 112, 116
SOCKET_PROTOCOL = 7
NOT_FOUND, BUSY, TIMEOUT, VERSION = -4, -10, -12, -23
INITIAL_CREDIT, MIB, UNKNOWN = 40 * 1024, 1024 * 1024, 2**64 - 1
NO_VERSION = bytes(16)


def opening(request, window=MIB, plain_only=False):
    return [OPEN, request, window, 0, 0, False, False, plain_only, SOCKET_PROTOCOL]


class Receiver(io.RawIOBase):
    """Reads a socket, and keeps the descriptors that arrive."""

    def __init__(self, source):
        self.source = source
        self.descriptors = []

    def readable(self):
        return True

    def readinto(self, buffer):
        data, descriptors, _, _ = socket.recv_fds(self.source, len(buffer), 1)
        self.descriptors += descriptors
        buffer[: len(data)] = data
        return len(data)


class Connection:
    def __init__(self):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.connect(sys.argv[1] + "/shoal.sock")
        self.socket.settimeout(60)
        self.input = io.BufferedReader(Receiver(self.socket))
        self.opened = self.selected = self.pongs = 0
        self.responses = collections.defaultdict(collections.deque)
        self.credit = {}
        self.send([MULTIPLEX, os.urandom(16)])
        assert self.next(0)[:2] == [RESULT, 0]

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, *messages):
        frames = [cbor2.dumps(message) for message in messages]
        self.socket.sendall(b"".join(len(frame).to_bytes(4, "big") + frame for frame in frames))

    def open(self, *messages, window=4 * MIB):
        self.opened += 1
        self.credit[self.opened] = INITIAL_CREDIT
        self.send(opening(self.opened, window), *messages)
        return self.opened

    def receive(self):
        size = int.from_bytes(self.input.read(4), "big")
        assert size > 0, "the node closed the connection"
        message = cbor2.loads(self.input.read(size))
        if message[0] == SELECT:
            self.selected = message[1]
        elif message[0] == CREDIT:
            self.credit[message[1]] += message[2]
        elif message[0] == PONG:
            self.pongs += 1
        else:
            self.responses[self.selected].append(message)

    def next(self, request):
        while not self.responses[request]:
            self.receive()
        return self.responses[request].popleft()

    def ping(self):
        """Returns when the node has handled every earlier frame."""
        pongs = self.pongs
        self.send([PING])
        while self.pongs == pongs:
            self.receive()

    def write(self, request, body):
        """Stops early if the node responds instead of granting credit."""
        while body:
            while self.credit[request] == 0:
                if self.responses[request]:
                    return
                self.receive()
            size = min(self.credit[request], len(body), MIB)
            self.credit[request] -= size
            self.send([SELECT, request], [DATA, body[:size]])
            body = body[size:]

    def upload(self, message, body):
        request = self.open(message)
        self.write(request, body)
        self.send([SELECT, request], [END])
        return self.next(request)

    def download(self, request):
        assert self.next(request)[0] == HEAD
        parts = []
        while (message := self.next(request))[0] == DATA:
            parts.append(message[1])
            self.send([CREDIT, request, len(message[1]) + 16])
        assert message == [END], message
        return b"".join(parts)

    def store(self, name, body):
        response = self.upload(put(name), body)
        assert response[:2] == [RESULT, 0], response

    def set_keys(self, space, values):
        steps = [[1, 0, 0, 0, key, "", value, 0, 0, 0, 0] for key, value in values.items()]
        response = self.upload([TRANSACT, space, 0], cbor2.dumps(steps))
        assert response[:2] == [SPACE_REPLY, 0], response

    def is_closed(self):
        try:
            return self.input.read() is not None
        except ConnectionResetError:
            return True


def put(name):
    return [PUT, name, 0, NO_VERSION, UNKNOWN, 0, 0, b"", bytes(32), 0]


def get(name):
    return [GET, name, 0, UNKNOWN, NO_VERSION]


def watch(space, key):
    return [WATCH, space, 0, key, "", 0, 0]


def check_interleaving():
    c = Connection()
    bodies = {c.open(put(f"mux/{i}")): os.urandom(3 * MIB + i) for i in range(3)}
    for offset in range(0, 4 * MIB, 300_000):
        for request, body in bodies.items():
            c.write(request, body[offset : offset + 300_000])
    for request in bodies:
        c.send([SELECT, request], [END])
    assert all(c.next(request)[:2] == [RESULT, 0] for request in bodies)
    stalled = c.open(get("mux/0"), window=1)
    gets = [c.open(get(f"mux/{i}"), window=1000) for i in range(3)]
    assert [c.download(request) for request in gets] == list(bodies.values())
    assert len(c.responses[stalled]) <= 2, "a get without credit sent more than one chunk"
    c.send([CREDIT, stalled, 2 * MIB])
    assert c.download(stalled) == bodies[1]
    c.set_keys("mux", {key: bytes(30_000) for key in "abcd"})
    assert c.next(c.open([200, "a later request"], [DATA, b"x"], [END]))[:2] == [RESULT, VERSION]
    cancelled = c.open(put("mux/cancelled"), [DATA, b"x"])
    c.send([CANCEL, cancelled], [END], [CREDIT, cancelled, 1], [CANCEL, cancelled])
    assert c.next(c.open([STAT, "mux/cancelled", NO_VERSION]))[:2] == [RESULT, NOT_FOUND]
    assert not c.responses[cancelled]
    # One write fits in the socket. With many, this client could block while the node waits for it to read.
    pages = range(c.opened + 1, c.opened + 501)
    keys = [KEYS, "mux", 0, "a", "", "", 0, 1, False]
    c.send(*(message for request in pages for message in (opening(request), keys)))
    assert all(c.next(request)[:2] == [SPACE_PAGE, 0] for request in pages)


def check_violations():
    first = opening(1)
    for frames in (
        [[STATUS]],
        [[DATA, b"x"]],
        [[SELECT, 1]],
        [[FREE_SLOTS, 1]],
        [first, [END]],
        [first, [STATUS], first],
        [first, watch("mux", "a"), [DATA, b"x"]],
        [first, put("mux/x"), [DATA, bytes(INITIAL_CREDIT + 1)]],
        [[MULTIPLEX, bytes(16)]],
    ):
        c = Connection()
        c.send(*frames)
        assert c.is_closed()


def check_shared_memory():
    body = os.urandom(MIB)
    c = Connection()
    c.store("shared", body)
    for _ in range(40):
        assert c.download(c.open(get("shared"))) == body
    (memory,) = c.input.raw.descriptors
    try:
        os.ftruncate(memory, 0)
    except OSError as error:
        assert error.errno == errno.EPERM
    assert os.fstat(memory).st_size == 32 * MIB

    c.send([FREE_SLOTS, 1 << 31])
    request = c.open(get("shared"))
    assert [c.next(request) for _ in range(3)][1:] == [[SHARED_DATA, 31, MIB], [END]]
    assert os.pread(memory, 32 * MIB, 0) == bytes(31 * MIB) + body
    os.pwrite(memory, b"changed", 31 * MIB)
    assert c.download(c.open(get("shared"))) == body

    c.send([FREE_SLOTS, 1 << 31])
    wait_for("an idle connection frees its pages", lambda: os.fstat(memory).st_blocks == 0)


def check_no_shared_memory():
    body = os.urandom(MIB)
    c = Connection()
    c.store("unshared", body)
    for _ in range(40):
        assert c.download(c.open(get("unshared"))) == body
    assert not c.input.raw.descriptors


def node_memory_mb():
    with open(sys.argv[1] + ".pid") as pid, open(f"/proc/{pid.read().strip()}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("RssAnon:")) * 1024 / 1e6


def assert_memory():
    print(f"private memory: {node_memory_mb():.0f} MB")
    assert os.environ.get("SANITIZE") or node_memory_mb() < 100


def await_value(c, request, value):
    rows = []
    while not any(row[2] == value for row in rows):
        message = c.next(request)
        assert message[0] == CHANGES, message
        rows = message[-1]


def watch_many(c, spaces, count):
    requests = []
    for i in range(count):
        requests.append(c.open(watch(spaces[i % len(spaces)], "key"), window=UNKNOWN))
        if i % 500 == 0:
            c.ping()
    return requests


def check_watches():
    c = Connection()
    spaces = [f"watched-{i}" for i in range(10)]
    requests = watch_many(c, spaces, 10_000)
    for value in (b"first", b"second"):
        for space in spaces:
            c.set_keys(space, {"key": value})
        for request in requests:
            await_value(c, request, value)
    assert_memory()


def check_unread_responses():
    """Without limits, the responses to each of the three connections would take more than 100 MB."""
    worker, gets, pages, watches = (Connection() for _ in range(4))
    body = os.urandom(2 * MIB)
    worker.store("unread/file", body)
    worker.set_keys("unread", {key: bytes(30_000) for key in "abcd"})
    watched = watch_many(watches, ["unread"], 4000)
    for _ in range(200):
        gets.open(get("unread/file"))
    listed = [pages.open([KEYS, "unread", 1, "", "", "", 0, 4, False]) for _ in range(1000)]
    value = os.urandom(30_000)
    worker.set_keys("unread", {"key": value})
    for _ in range(10):
        assert worker.download(worker.open(get("unread/file"))) == body
    assert worker.next(worker.open([STATUS]))[0] == STATUS_REPLY
    assert_memory()
    assert all(pages.next(request)[:2] == [SPACE_PAGE, 0] for request in listed)
    for request in watched:
        await_value(watches, request, value)


def check_upload_flood():
    floods = [Connection() for _ in range(4)]
    for c in floods:
        for _ in range(1000):
            c.open(put("flood/never"), [DATA, bytes(INITIAL_CREDIT)])
        c.ping()
        assert c.next(c.opened)[:2] == [RESULT, BUSY]
    assert_memory()
    worker = Connection()
    assert worker.next(worker.open([STATUS]))[0] == STATUS_REPLY
    worker.set_keys("flood", {key: bytes(30_000) for key in "abcd"})
    worker.store("flood/file", os.urandom(3 * MIB))


def check_cancelled_transactions():
    """The swarm has no quorum, so no transaction ends."""
    c = Connection()
    body = cbor2.dumps([[1, 0, 0, 0, "key", "", b"value", 0, 0, 0, 0]])
    for _ in range(3000):
        request = c.open([TRANSACT, "cancelled", 0], [DATA, body], [END])
        c.send([CANCEL, request])
        if request % 100 == 0:
            c.ping()
    assert any(responses and responses[0][:2] == [RESULT, BUSY] for responses in c.responses.values())


def impatient_request(kind, number):
    """Returns a request and its body, which is None if it has none."""
    steps = [[1, 0, 0, 0, key, "", bytes(30_000), 0, 0, 0, 0] for key in "abcd"]
    if kind == "put":
        return put(f"impatient/{number}"), os.urandom(32_000)
    if kind == "chunk":
        return put(f"impatient/{number}"), os.urandom(36_000)
    if kind == "space":
        return [TRANSACT, f"impatient-{number}", 0], cbor2.dumps(steps)
    if kind == "commit":
        return [COMMIT], cbor2.dumps([[2, f"impatient/{number}-{i}", 0, NO_VERSION, bytes(30_000)] for i in range(4)])
    if kind == "fs":
        request = [FS_SETXATTR, 0, 0, 0, 0, 1, 0, b"user.a", b"", 0, 0, 0, [0], [0], b""]
        return [FS_CHANGE, "tree", *request], bytes(38_000)
    return get(f"impatient/{number}"), None


def check_impatient():
    """500 clients give up after a second, and retry. IMPATIENT lists the kinds of their requests."""
    kinds = os.environ.get("IMPATIENT", "put chunk space commit fs get").split()
    end = time.monotonic() + float(os.environ.get("IMPATIENT_SECONDS", 15))

    def work(number):
        abandoned = 0
        while (began := time.monotonic()) < end:
            message, body = impatient_request(kinds[number % len(kinds)], number)
            with contextlib.closing(Connection()) as c:
                c.socket.settimeout(1)
                try:
                    if body is None:
                        c.next(c.open(message))
                    else:
                        c.upload(message, body)
                except TimeoutError:
                    abandoned += 1
            time.sleep(max(0, began + 1 - time.monotonic()))
        return abandoned

    highest = 0
    with concurrent.futures.ThreadPoolExecutor(500) as pool:
        clients = [pool.submit(work, number) for number in range(500)]
        while concurrent.futures.wait(clients, timeout=0.1).not_done:
            highest = max(highest, node_memory_mb() * 1e6 / MIB)
    abandoned = sum(client.result() for client in clients)
    print(f"highest private memory after {abandoned} abandoned requests: {highest:.0f} MiB")
    assert abandoned > 0 and highest < 200, f"highest: {highest:.0f} MiB"


def check_crowd():
    resource.setrlimit(resource.RLIMIT_NOFILE, (2048, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    idle = [Connection() for _ in range(1000)]
    samples = []

    def work(number):
        c = Connection()
        for size in (1000, 30_000, 1_200_000, 100_000):
            body = os.urandom(size)
            response = c.upload(put(f"crowd/{number}"), body)
            if response[:2] == [RESULT, TIMEOUT]:  # On a busy machine, one of 200 threads can stall for five seconds.
                assert "the client sent no data" in str(response), response
                response = c.upload(put(f"crowd/{number}"), body)
            assert response[:2] == [RESULT, 0], response
            assert c.download(c.open(get(f"crowd/{number}"))) == body
            c.set_keys("crowd", {str(number): body[:100]})
            samples.append(node_memory_mb())

    with concurrent.futures.ThreadPoolExecutor(200) as pool:
        list(pool.map(work, range(200)))
    print(f"highest private memory: {max(samples):.0f} MB")
    assert os.environ.get("SANITIZE") or max(samples) < 100
    for c in idle:
        c.ping()


def check_plain_only() -> None:
    """The node holds these puts while it reads the bucket's key id, and their client is gone by then."""
    c = Connection()
    frames = []
    for size in range(1, 21):
        frames += [opening(size, plain_only=True), put("unseen/file"), [DATA, bytes(size)], [END]]
    c.send(*frames)
    c.close()
    c = Connection()
    wait_for("the head of the file", lambda: c.next(c.open(get("unseen/file")))[:2] == [HEAD, 20])


for check in sys.argv[2:]:
    globals()["check_" + check]()
