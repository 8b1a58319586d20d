"""What the tests of the Python package share. tests/e2e/test_python.sh starts their nodes in $WORK."""

import os
import signal
import socket
import struct
import subprocess
import sys
import textwrap
import threading
import unittest
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from pathlib import Path

import shoal

sys.path.append(str(Path(__file__).resolve().parents[1] / "shared"))
from waiting import wait_for

WORK = Path(os.environ["WORK"])
LIMIT = 120  # seconds, for anything that must happen
MIB = 1024 * 1024


def command(*arguments, **options):
    return subprocess.run([os.environ["SHOAL"], *arguments], check=True, stdout=subprocess.PIPE, **options).stdout


def python(source, **environment):
    """Runs a program in a new interpreter. A variable with the value None is removed."""
    env = {name: value for name, value in {**os.environ, **environment}.items() if value is not None}
    arguments = [sys.executable, "-c", "import shoal\n" + textwrap.dedent(source)]
    return subprocess.run(arguments, env=env, capture_output=True, text=True, timeout=LIMIT)


def background(function):
    future = Future()

    def run():
        try:
            future.set_result(function())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def remote_credentials(*options):
    return command("login", "--print", input=command("invite", "--client", *options)).decode()


def received_bytes():
    """Sums tcpi_bytes_received over the TCP connections of this process."""
    total = 0
    for fd in map(int, os.listdir("/proc/self/fd")):
        if not Path(f"/proc/self/fd/{fd}").is_socket():  # fromfd() would leak its duplicate
            continue
        with suppress(OSError), socket.fromfd(fd, socket.AF_INET, socket.SOCK_STREAM) as connection:
            total += struct.unpack_from("Q", connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 136), 128)[0]
    return total


@contextmanager
def frozen_node():
    pid = int((WORK / "1.pid").read_text())
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


class Case(unittest.TestCase):
    """`name` is unique to the test, and valid for a bucket, a space or a lock."""

    def setUp(self):
        self.client = self.enterContext(shoal.connect())
        self.name = self._testMethodName.removeprefix("test_").replace("_", "-")[:60].strip("-")
        self.file = f"{self.name}/file"

    def wait_for(self, condition):
        wait_for("the condition", condition, LIMIT)

    def assert_prints(self, result, expected):
        self.assertEqual((result.returncode, result.stderr, result.stdout.strip()), (0, "", expected))
