"""Commands, long-running processes, and waits that end as soon as any part of the test has failed."""

import subprocess
import time
from pathlib import Path

import nodes
from waiting import Failure, wait_for

LIMIT_S = 180  # for one command, one request or one wait
POLL_S = 0.25
BEGAN = time.monotonic()

daemons = []  # those that must be running
failures = []  # raised in other threads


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
            raise daemon.exit_failure()


def pause(seconds):
    deadline = time.monotonic() + seconds
    while (left := deadline - time.monotonic()) > 0:
        check_others()
        time.sleep(min(left, POLL_S))


def retry(what, attempt):
    """Returns the result of the first attempt that is not refused."""

    def logged_attempt():
        check_others()
        try:
            return [attempt()]  # true also if the result is not
        except Refused as error:
            with open("logs/waits", "a") as log:
                log.write(f"{elapsed_s():.3f} {what}: {error}\n")
            raise

    return wait_for(what, logged_attempt, LIMIT_S, POLL_S, tolerate=Refused)[0]


def require(condition, otherwise):
    if not condition:
        raise Refused(otherwise)


def retry_until(what, condition):
    retry(what, lambda: require(condition(), "still waiting"))


class Daemon(nodes.Daemon):
    """A process with its output in logs/. An exit that the test did not cause fails the test."""

    limit_s = LIMIT_S

    def __init__(self, name, *words):
        super().__init__(Path("logs", name), *words)
        daemons.append(self)

    def last_line(self):
        return self.log_end().rpartition("\n")[2]

    def kill(self):
        check_others()
        daemons.remove(self)
        super().kill()

    def stop(self):
        check_others()
        daemons.remove(self)
        super().stop()
