"""Connecting, rights, threads, signals, fork() and the end of a client."""

import os
import pickle
import signal
import threading

import shoal
from common import LIMIT, WORK, Case, background, command, python


class Connecting(Case):
    def test_unreachable_node(self):
        with self.assertRaises(ConnectionError) as caught:
            shoal.connect(WORK / "none")
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((type(error), error.transient), (shoal.UnreachableError, True))
        self.assertIn("none", str(error))

    def test_login_and_credentials(self):
        def ticket():
            return command("invite", "--client", "--prefix", f"{self.name}/")

        command("login", "--as", "test", input=ticket())
        credentials = command("login", "--print", input=ticket()).decode()
        for target in ({"swarm": "test"}, {"credentials": credentials}, {"credentials": f"\ufeff{credentials}\r\n"}):
            with shoal.connect(**target, timeout=LIMIT) as client:
                client.put(self.file, b"remote")
                self.assertEqual(client.get(self.file), b"remote")
                self.assertRaises(PermissionError, client.put, "other/file", b"")


class Lifetime(Case):
    def test_threads_share_a_client(self):
        def work():
            for _ in range(3):
                with self.client.lock(self.name):
                    self.client.put(self.file, str(int(self.client.get(self.file)) + 1))

        self.client.put(self.file, "0")
        for future in [background(work) for _ in range(6)]:
            future.result(LIMIT)
        self.assertEqual(self.client.get(self.file), b"18")

    def test_use_after_close(self):
        self.client.put(self.file, b"old")
        client = shoal.connect()
        reader, writer = client.open(self.file, "rb"), client.open(self.file, "wb")
        lock, listing, watch = client.lock(self.name, ttl=600), client.list(), client.kv(self.name).watch()
        waiter = background(lambda: client.lock(self.name, ttl=600))
        self.wait_for(lambda: len(self.client.contenders(self.name)) == 2)
        client.close()
        client.close()
        for call in (reader.read, writer.close, lock.release, listing.__next__, watch.__next__, waiter.result):
            self.assertRaises(shoal.ClosedError, call)
        self.assertRaises(shoal.ClosedError, client.get, self.file)
        self.wait_for(lambda: not self.client.contenders(self.name))
        self.assertEqual(self.client.get(self.file), b"old")

    def test_ctrl_c_ends_every_wait(self):
        c = self.client
        c.kv(self.name).put("a", b"")
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        with c.lock(self.name):
            for wait in (
                lambda: c.lock(self.name, ttl=600),
                lambda: c.barrier(self.name, 2),
                lambda: list(c.kv(self.name).watch()),
                c.queue(self.name).take,
            ):
                with self.assertRaises(KeyboardInterrupt):
                    threading.Timer(0.15, os.kill, (os.getpid(), signal.SIGINT)).start()
                    wait()
            self.wait_for(lambda: len(c.contenders(self.name)) == 1)

    def test_close_in_a_signal_handler(self):
        result = python("""
            import signal
            client = shoal.connect()
            signal.signal(signal.SIGALRM, lambda *_: client.close())
            signal.setitimer(signal.ITIMER_REAL, 0.15)
            try:
                client.queue("empty").pop()
            except shoal.ClosedError as error:
                print(error)
        """)
        self.assert_prints(result, "the client is closed")

    def test_fork(self):
        result = python("""
            import os, sys, warnings
            warnings.simplefilter("ignore", DeprecationWarning)
            with shoal.connect() as client, client.lock("fork") as lock:
                if os.fork() == 0:
                    try:
                        client.exists("a")
                    except shoal.ClosedError:
                        sys.exit(7 if shoal.connect().contenders("fork") else 1)
                print(os.waitstatus_to_exitcode(os.wait()[1]), lock.held, len(client.contenders("fork")))
        """)
        self.assert_prints(result, "7 True 1")

    def test_exit_without_closing(self):
        result = python("""
            client = shoal.connect()
            lock, file = client.lock("exit", ttl=600), client.open("exit", "w")
            file.write("unfinished")
        """)
        self.assert_prints(result, "")
        self.wait_for(lambda: not self.client.contenders("exit"))
        self.assertFalse(self.client.exists("exit"))
