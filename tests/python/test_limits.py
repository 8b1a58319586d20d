"""Time limits while the node does not respond. tests/bench/python.sh prints how long each call takes."""

import io

import shoal
from common import LIMIT, MIB, Case, background, frozen_node

SOONER = 9  # seconds; the library's own timeouts begin at 10


def limited_calls(name, seconds):
    """Prepares calls that each have this limit: their own, or that of their client."""
    plain, timed = shoal.connect(), shoal.connect(timeout=LIMIT)
    file, large = f"{name}/file", bytes(32 * MIB)
    plain.put(file, large)
    plain.queue(f"{name}-full").push(b"")
    reader, writer = timed.open(file, "rb"), timed.open(file, "wb")
    lock, job = timed.lock(f"{name}-held", ttl=600), timed.queue(f"{name}-full").take(ttl=600)
    timed._handle.timeout = timed._handle.stall_timeout = seconds  # the setup has no limit
    reader.raw._op.idle_timeout = writer._op.idle_timeout = seconds
    return {
        "lock": lambda: plain.lock(name, timeout=seconds, ttl=600),
        "semaphore": lambda: plain.semaphore(name, 2, timeout=seconds, ttl=600),
        "elect": lambda: plain.elect(name, timeout=seconds, ttl=600),
        "barrier": lambda: plain.barrier(name, 2, timeout=seconds, ttl=600),
        "take": lambda: plain.queue(name).take(timeout=seconds),
        "pop": lambda: plain.queue(name).pop(timeout=seconds),
        "watch": lambda: plain.kv(name).watch().get(seconds),
        "get": lambda: plain.get(file, timeout=seconds),
        "list": lambda: list(plain.list(f"{name}/", timeout=seconds)),
        "large put": lambda: plain.put(file, large, timeout=seconds),
        "connect": lambda: shoal.connect(timeout=seconds),
        "client: get": lambda: timed.get(file),
        "client: list": lambda: list(timed.list(f"{name}/")),
        "client: keys": lambda: list(timed.kv(name).list()),
        "client: upload": lambda: timed.upload(io.BytesIO(large), file),
        "client: read": reader.read,
        "client: write": lambda: writer.write(large),
        "client: try lock": lambda: timed.lock(f"{name}-tried", timeout=0),
        "client: try take": lambda: timed.queue(name).take(timeout=0),
        "client: release": lock.release,
        "client: done": job.done,
        "client: register": lambda: timed.service(name).register("127.0.0.1:1"),
        "client: status": timed.status,
        "client: jobs": timed.pool().jobs,
    }


class FrozenNode(Case):
    def test_every_limit_holds(self):
        calls = limited_calls(self.name, 0.2)
        with frozen_node():
            for name, future in {name: background(call) for name, call in calls.items()}.items():
                with self.subTest(name):
                    error = future.exception(SOONER)
                    self.assertIsInstance(error, shoal.TimedOutError | shoal.UnavailableError | shoal.UnsureError)
                    self.assertEqual(isinstance(error, shoal.EmptyError), name.endswith(("pop", "take")))
                    if name in ("lock", "semaphore", "elect", "barrier"):
                        self.assertIsInstance(error, shoal.TimedOutError)
                        self.assertIsInstance(error, shoal.UnavailableError)
        self.client.lock(self.name, timeout=LIMIT).release()  # the slot that its late request created is gone

    def test_the_timeout_of_a_client_spares_transfers_and_listings(self):
        c, space = self.enterContext(shoal.connect(timeout=LIMIT)), self.client.kv(self.name)
        c.put(self.file, b"content")
        space.put("key", "value")
        c.queue(self.name).push("value")
        c._handle.timeout = 0.1
        calls = (
            lambda: c.get(self.file),
            lambda: c.upload(io.BytesIO(b"content"), self.file),
            lambda: list(c.list(f"{self.name}/")),
            lambda: list(c.kv(self.name).list()),
            lambda: list(c.queue(self.name).list()),
        )
        with frozen_node():
            futures = [background(call) for call in calls]
            for _ in range(5):
                self.assertRaises(shoal.TimedOutError, c.stat, self.file)
        for future in futures:
            self.assertTrue(future.result(LIMIT))
