"""How every Python harness waits for a condition."""

import os
import time

LIMIT_S = 360 if os.environ.get("SANITIZE") else 60


class Failure(AssertionError):
    """The test or the benchmark has failed."""


def wait_for(what, condition, limit_s=LIMIT_S, poll_s=0.02, tolerate=()):
    """Returns the first true result of condition(). An exception of a type in `tolerate` counts as a false result.
    The pause between two calls grows from poll_s to eight times that."""
    deadline = time.monotonic() + limit_s
    pause_s = poll_s
    while True:
        cause = ""
        try:
            if result := condition():
                return result
        except tolerate as error:
            cause = f": {error}"
        if time.monotonic() > deadline:
            raise Failure(f"not within {limit_s} s: {what}{cause}")
        time.sleep(pause_s)
        pause_s = min(1.2 * pause_s, 8 * poll_s)
