"""The asyncio client. It needs greenlet, so tests/e2e/test_slow_python.sh runs it."""

import asyncio
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

import shoal
from common import LIMIT, MIB, frozen_node
from shoal import aio

CANCELLATIONS = 1000


async def cancel_soon(awaitable, seconds):
    """Returns the result, or None if the cancellation came first."""
    task = asyncio.create_task(awaitable)
    await asyncio.sleep(seconds)
    task.cancel()
    await asyncio.wait([task])
    return None if task.cancelled() else task.result()


class Client(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.client = await self.enterAsyncContext(aio.connect())
        self.name = "aio-" + self._testMethodName.removeprefix("test_").replace("_", "-")[:50].strip("-")
        self.file = f"{self.name}/file"

    def test_no_method_is_missing(self):
        for name in set(aio.__all__) - {"connect", "Listing", "Reader", "Writer"}:
            blocking = getattr(shoal, name)
            methods = {m for m in dir(blocking) if not m.startswith("_") and callable(getattr(blocking, m))}
            self.assertEqual(methods - set(dir(getattr(aio, name))), set(), name)

    async def test_files(self):
        c, content = self.client, os.urandom(9 * MIB)
        async with c.open(self.file, "wb") as file:
            await file.write(content)
        with self.assertRaises(KeyError):
            async with c.open(self.file, "wb") as file:
                await file.write(b"partial")
                raise KeyError
        await asyncio.gather(*(c.put(f"{self.name}/{n}", content[: n * MIB]) for n in range(3)))
        self.assertEqual([info.size async for info in c.list(f"{self.name}/")], [0, MIB, 2 * MIB, 9 * MIB])
        self.assertTrue(await c.get(self.file) == content)
        async with c.open(self.file) as file:
            got, delay = b"", 0.0001
            while len(got) < len(content):
                piece = await cancel_soon(file.read(3 * MIB), delay)
                got, delay = (got + piece, delay) if piece else (got, delay * 2)
            self.assertTrue(got == content)

    async def test_trees(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (top / "in").mkdir()
        for name, text in (".shoalignore", "*.env"), ("a.env", ""), ("key", "text"):
            (top / "in" / name).write_text(text)
        (top / "in/key").chmod(0o600)
        self.assertEqual(await self.client.upload_tree(top / "in", self.name), 2)
        self.assertEqual(await self.client.download_tree(self.name, top / "out"), 2)
        self.assertEqual((top / "out/key").stat().st_mode & 0o777, 0o600)

    async def test_keys_and_locks(self):
        c, threads = self.client, threading.active_count()
        space = c.kv(self.name)

        async def increment():
            async with c.lock(self.name) as lock, c.transaction(self.name) as txn:
                self.assertTrue(lock.held)
                txn.put("n", str(int(await space.get("n")) + 1))

        await space.put("n", "0")
        async with space.watch("n") as watch:
            await asyncio.gather(*(increment() for _ in range(10)))
            async for event in watch:
                if event.value == b"10":
                    break
            with self.assertRaises(TimeoutError):
                await watch.get(0.01)
        self.assertEqual(threading.active_count(), threads)

    async def test_close_ends_a_wait(self):
        waiter = asyncio.create_task(self.client.queue(self.name).pop())
        await self.client.exists(self.file)
        await self.client.close()
        with self.assertRaises(shoal.ClosedError):
            await waiter

    async def test_cancelled_waits_lose_no_value(self):
        """Each value has one try and a long lease, so a claim that is not reversed loses it too."""
        queue, pushed, received = self.client.queue(self.name), 0, []

        async def receive(wait, limit):
            result = await cancel_soon(wait, limit) if limit is not None else await wait
            if isinstance(result, aio.Job):
                await result.done()
            received.extend([] if result is None else [int(getattr(result, "value", result))])
            return result is not None

        cancelled, limit = 0, 0.002
        while cancelled < CANCELLATIONS:
            while pushed < len(received) + 5:
                await queue.push(str(pushed := pushed + 1))
            wait = queue.pop() if random.random() < 0.5 else queue.take(tries=1, ttl=3600)
            succeeded = await receive(wait, random.uniform(0, limit))
            cancelled += not succeeded
            limit = min(0.02, limit * (0.8 if succeeded else 1.05))  # it follows the time that a response takes
        while len(received) < pushed:
            await receive(queue.take(tries=1, timeout=LIMIT), None)
        self.assertEqual(sorted(received), list(range(1, pushed + 1)))
        self.assertEqual([value async for value in queue.list()], [])

    async def test_close_after_a_cancelled_pop(self):
        queue = self.client.queue(self.name)
        await queue.push("value")
        for turn in range(30):
            async with aio.connect() as client:
                value = await cancel_soon(client.queue(self.name).pop(), turn / 10000)
            await queue.push(value or await queue.pop(timeout=LIMIT))

    async def test_close_waits_for_the_value_of_a_pop(self):
        queue, client = self.client.queue(self.name), await aio.connect()
        await queue.push("value")
        with client._inner._handle.start_waiting("shoal_queue_pop", self.name.encode(), wait=None, options=None):
            async with asyncio.timeout(LIMIT):
                while [value async for value in queue.list()]:
                    await asyncio.sleep(0.02)
            with frozen_node():
                closing = asyncio.create_task(client.close())
                await asyncio.wait([closing], timeout=1.5)  # any other undo gets one second
                self.assertFalse(closing.done())
        await closing
        self.assertEqual([value async for value in queue.list()], [b"value"])

    async def test_cancelled_waits_leave_no_slot(self):
        for turn in range(30):
            if lock := await cancel_soon(self.client.lock(self.name, ttl=3600), turn / 5000):
                await lock.release()
        async with self.client.lock(self.name, timeout=LIMIT):
            pass

    async def test_limits_hold(self):
        c = await self.enterAsyncContext(aio.connect(stall_timeout=0.2))
        with frozen_node():
            calls = c.get(self.file), c.put(self.file, bytes(32 * MIB)), c.queue(self.name).take(timeout=0.2)
            errors = await asyncio.wait_for(asyncio.gather(*calls, return_exceptions=True), LIMIT / 2)
        self.assertEqual([error.transient for error in errors], [True] * 3)

    def test_ctrl_c(self):
        source = (
            "import asyncio, shoal.aio\n"
            "async def main():\n"
            "    async with shoal.aio.connect() as client:\n"
            "        print(flush=True)\n"
            "        await client.queue('aio-empty').pop()\n"
            "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)\n"
            "asyncio.run(main())"
        )
        with subprocess.Popen([sys.executable, "-c", source], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as child:
            child.stdout.readline()
            child.send_signal(signal.SIGINT)
            self.assertTrue(child.communicate(timeout=LIMIT)[1].endswith(b"KeyboardInterrupt\n"))
