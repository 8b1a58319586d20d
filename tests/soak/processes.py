"""Commands, long-running processes, and waits that end as soon as any part of the test has failed."""

import collections
import signal
import subprocess
import time
from pathlib import Path

LIMIT_S = 180  # for one command, one request or one wait
POLL_S = 0.25
BEGAN = time.monotonic()

daemons = []  # those that must be running
failures = []  # raised in other threads


class Failure(Exception):
    """The test has failed."""


class Refused(Exception):
    """A command or a request has reported an error. Under a fault, that is allowed."""

    def __init__(self, message, status=None):
        super().__init__(message)
        self.status = status


def elapsed_s():
    return time.monotonic() - BEGAN


def report(text):
    print(f"{time.strftime('%H:%M:%S', time.gmtime())} {elapsed_s():5.0f} s  {text}", flush=True)


def run(*words, stdin=b"", accept=(0,)):
    """Returns the standard output."""
    words = [str(word) for word in words]
    try:
        result = subprocess.run(words, input=stdin, capture_output=True, timeout=LIMIT_S, check=False)
    except subprocess.TimeoutExpired:
        raise Failure(f"no result within {LIMIT_S} s: {' '.join(words)}") from None
    message = result.stderr.decode(errors="replace").strip()
    if result.returncode < 0:
        raise Failure(f"ended by signal {-result.returncode}: {' '.join(words)}: {message}")
    if result.returncode not in accept:
        raise Refused(message or f"status {result.returncode}: {' '.join(words)}", result.returncode)
    return result.stdout


def check_others():
    if failures:
        raise failures[0]
    for daemon in daemons:
        if not daemon.is_running():
            raise Failure(f"{daemon.name} has exited with status {daemon.process.returncode}: {daemon.last_line()}")


def pause(seconds):
    deadline = time.monotonic() + seconds
    while (left := deadline - time.monotonic()) > 0:
        check_others()
        time.sleep(min(left, POLL_S))


def retry(what, attempt):
    """Returns the result of the first attempt that is not refused."""
    deadline = time.monotonic() + LIMIT_S
    interval_s = POLL_S
    while True:
        try:
            return attempt()
        except Refused as error:
            with open("logs/waits", "a") as log:
                log.write(f"{elapsed_s():.3f} {what}: {error}\n")
            if time.monotonic() > deadline:
                raise Failure(f"not within {LIMIT_S} s: {what}: {error}") from None
        pause(interval_s)
        interval_s = min(1.2 * interval_s, 2)


def require(condition, otherwise):
    if not condition:
        raise Refused(otherwise)


def wait_for(what, condition):
    retry(what, lambda: require(condition(), "still waiting"))


class Daemon:
    """A process whose output is appended to logs/NAME. An exit that the test did not cause fails the test."""

    def __init__(self, name, *words):
        self.name = name
        self.log = Path("logs", name)
        with self.log.open("ab") as log:
            self.log_start = log.tell()
            self.process = subprocess.Popen(list(map(str, words)), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        daemons.append(self)

    def is_running(self):
        return self.process.poll() is None

    def last_line(self):
        with self.log.open(errors="replace") as log:
            return "".join(collections.deque(log, 1)).strip()

    def await_ready(self):
        wait_for(f"{self.name} is ready", lambda: b"ready:" in self.log.read_bytes()[self.log_start :])
        return self

    def kill(self):
        check_others()
        daemons.remove(self)
        self.process.kill()
        self.process.wait()

    def stop(self):
        check_others()
        daemons.remove(self)
        self.process.send_signal(signal.SIGTERM)
        wait_for(f"{self.name} exits after SIGTERM", lambda: not self.is_running())
        if self.process.returncode != 0:
            raise Failure(f"{self.name} has stopped with status {self.process.returncode}: {self.last_line()}")
