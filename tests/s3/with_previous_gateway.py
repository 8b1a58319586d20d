"""Gateways of two releases keep a bucket's policy and default encryption while their node comes and goes."""

import collections
import contextlib
import itertools
import json
import os
import pathlib
import select
import shutil
import socket
import socketserver
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import LIMIT_S, SHOAL, Gateway, Swarm, wait_for

PROGRAMS = {"previous": os.environ["SHOAL_PREVIOUS"], "this": SHOAL}
ROUNDS = int(os.environ.get("ROUNDS", "2"))
JOIN_S = 3
PAUSE_S = 0.01
SECRET = b"this text must not reach a disk"
DENY = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::ruled/*"}
NUMBERS = itertools.count(1)


@pytest.fixture
def ruled():
    """A swarm of one node, whose bucket "ruled" denies deletions and encrypts by default."""
    with Swarm(pathlib.Path(os.environ["WORK"]) / f"ruled{next(NUMBERS)}") as swarm:
        swarm.shoal("sse-key", "add", swarm.data("keys"), "first")
        swarm.shoal("bucket", "create", "ruled", "sse=default")
        swarm.shoal("key", "allow", "main", "ruled", "--read", "--write", "--owner")
        swarm.start_gateway().client().put_bucket_policy(Bucket="ruled", Policy=json.dumps({"Statement": [DENY]}))
        yield swarm


def start_gateway(swarm, release, data):
    stem, options = swarm.data(f"{release}-{next(NUMBERS)}"), ["--sse-keys-file", swarm.data("keys")]
    gateway = Gateway(stem, data, swarm.main, None, options, PROGRAMS[release])
    swarm.gateways.append(gateway)
    return gateway


def try_rules(gateway):
    """Returns whether the gateway has served a put and a deletion. It may be unavailable, but must break no rule."""
    target = f"/ruled/{next(NUMBERS)}"
    put, delete = gateway.raw("PUT", target, body=SECRET), gateway.raw("DELETE", target)
    outcome = put.status, put.headers["x-amz-server-side-encryption"], delete.status
    assert outcome[:2] in [(200, "AES256"), (503, None)] and delete.status in (403, 503), (gateway.log.name, outcome)
    return outcome == (200, "AES256", 403)


class Load:
    """Starts a gateway of each release beside node 2, and keeps them busy."""

    def __init__(self, swarm):
        self.swarm, self.served, self.stopping = swarm, collections.Counter(), threading.Event()
        self.pool = ThreadPoolExecutor(len(PROGRAMS))
        self.workers = [self.pool.submit(self.work, release) for release in PROGRAMS]

    def work(self, release):
        gateway = start_gateway(self.swarm, release, self.swarm.data(2))
        while not self.stopping.wait(PAUSE_S):
            self.served[release] += try_rules(gateway)
        gateway.stop()

    def await_service(self):
        before = self.served.copy()

        def all_have_served():
            for worker in self.workers:
                if worker.done():
                    worker.result()
            return all(self.served[release] >= before[release] + 5 for release in PROGRAMS)

        wait_for("every gateway serves", all_have_served)

    def close(self):
        self.stopping.set()
        self.pool.shutdown()
        for worker in self.workers:
            worker.result()


@contextlib.contextmanager
def delayed_join(swarm):
    """Node 2 waits for its only peer until the block ends."""
    ticket = swarm.shoal("invite").strip()
    swarm.pause(1)
    swarm.nodes[2] = swarm.launch(2, "--join", ticket)
    yield
    swarm.resume(1)
    swarm.nodes[2].await_ready()


def join_slowly(swarm):
    """Further gateways start meanwhile. They wait for a node only if its directory exists."""
    swarm.data(2).mkdir(0o700)
    with contextlib.closing(Load(swarm)) as late:
        with delayed_join(swarm):
            time.sleep(JOIN_S)
        late.await_service()


def leave(swarm):
    swarm.shoal("drain", str(json.loads(swarm.run("status", "--json", node=2).stdout)["self"]))
    assert swarm.nodes.pop(2).process.wait(LIMIT_S) == 0
    shutil.rmtree(swarm.data(2))


def expect_no_plain_text(swarm, least_count):
    files = json.loads(swarm.shoal("ls", "-r", "--versions", "--json", "ruled/"))
    assert len(files) >= least_count
    assert [file for file in files if file["kept"] or not file.get("sse")] == []
    assert not any(SECRET in path.read_bytes() for path in swarm.data(1).rglob("*") if path.is_file())


def test_busy_gateways_through_restarts_and_slow_joins(ruled):
    ruled.start(2, "--join", ruled.shoal("invite").strip())
    with contextlib.closing(Load(ruled)) as load:
        load.await_service()
        for number in range(ROUNDS):
            if number % 2 == 0:
                ruled.nodes[2].stop()
            else:
                ruled.kill(2)
            ruled.start(2)
            load.await_service()
            leave(ruled)
            join_slowly(ruled)
            load.await_service()
    expect_no_plain_text(ruled, load.served.total())
    print(f"{ROUNDS} restarts and {ROUNDS} joins; puts and denied deletions: {dict(load.served)}")


def test_gateways_that_start_beside_a_joining_node(ruled):
    join_slowly(ruled)
    expect_no_plain_text(ruled, len(PROGRAMS))


class Relay(socketserver.BaseRequestHandler):
    """While `server.closes` is set, it closes each connection that begins with MULTIPLEX, as a stopping node may."""

    MULTIPLEX = b"\x82\x18\x2e"

    def handle(self):
        with socket.socket(socket.AF_UNIX) as node, contextlib.suppress(ConnectionError):
            if self.request.recv(7, socket.MSG_PEEK)[4:] == self.MULTIPLEX and self.server.closes:
                self.server.closed += 1
                return
            node.connect(self.server.node)
            while True:
                source = select.select([node, self.request], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                (node if source is self.request else self.request).sendall(data)


@pytest.fixture
def relay(ruled):
    ruled.data("relay").mkdir()
    with socketserver.ThreadingUnixStreamServer(str(ruled.data("relay") / "shoal.sock"), Relay) as server:
        server.daemon_threads, server.closes, server.closed = True, True, 0
        server.node = str(ruled.data(1) / "shoal.sock")
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_a_gateway_waits_for_a_node_that_closes_connections(ruled, relay):
    with ThreadPoolExecutor(1) as pool:
        starting = pool.submit(start_gateway, ruled, "this", ruled.data("relay"))
        wait_for("the gateway has tried several times", lambda: relay.closed >= 8 or starting.done())
        relay.closes = False
        assert try_rules(starting.result())


def test_a_command_reports_a_node_that_is_still_joining(ruled):
    with delayed_join(ruled):
        wait_for("the error", lambda: b"is not serving yet" in ruled.run("ls", node=2).stderr)
        assert ruled.run("ls", node=2).returncode == 5
    ruled.shoal("ls", node=2)
