"""Work queues."""

import ctypes
import time
from collections.abc import Iterator

from . import _abi, _convert
from ._handle import Handle, Operation
from ._lease import Leased
from .errors import EmptyError, NotFoundError, QueueTimedOutError, QueueUnsureError, TimedOutError, UnsureError
from .keys import entries, finish_write

_PAUSE_MAX = 2  # seconds that fail() may wait for the retry delay


def _copy_job(job: _abi.QueueJob) -> tuple[bytes, int]:
    return ctypes.string_at(job.value, job.value_size), job.tries


def _await_job(op: Operation, timeout: float | None) -> tuple[bytes, int]:
    began = time.monotonic()
    try:
        return op.take("shoal_queue_job", _abi.QueueJob, _copy_job)
    except BaseException as error:
        op.close()
        if isinstance(error, NotFoundError):
            raise EmptyError(str(error)) from None
        if isinstance(error, TimedOutError) and timeout is not None:
            raise QueueTimedOutError(str(error)) from None
        if isinstance(error, UnsureError) and timeout and time.monotonic() - began >= timeout:
            raise QueueUnsureError(str(error)) from None
        raise


class Job(Leased):
    """A claimed value. `tries` counts its deliveries, including this one.

    A `with` block ends with done(), with fail() after an Exception, and with abandon() after KeyboardInterrupt or
    SystemExit. All three raise LockLostError if the claim was lost, so that another worker may have the value.
    """

    def __init__(self, op: Operation, queue: str, retry_delay: float, timeout: float | None = None) -> None:
        super().__init__(op)
        self._queue = queue
        self._pause = min(retry_delay, _PAUSE_MAX)
        self.value, self.tries = _await_job(op, timeout)

    def __repr__(self) -> str:
        return f"<shoal.Job of {self._queue!r}>"

    def _settle(self, outcome: int) -> None:
        self._end("shoal_queue_finish", outcome, pause=self._pause if outcome == _abi.QUEUE_FAILED else 0)

    def done(self) -> None:
        """Removes the value from the queue."""
        self._settle(_abi.QUEUE_DONE)

    def fail(self) -> None:
        """Returns the value after the retry delay, or moves it to the failed list after its last try."""
        self._settle(_abi.QUEUE_FAILED)

    def abandon(self) -> None:
        """As fail(), but does not pause this worker."""
        self._settle(_abi.QUEUE_ABANDONED)

    def _leave(self, error: BaseException | None) -> None:
        if self._ended:
            return
        if error is None:
            self.done()
        elif isinstance(error, Exception):
            self.fail()
        else:
            self.abandon()


class Queue:
    """Delivers values first in, first out. pop() and take() raise EmptyError after `timeout` seconds.

    If the node does not respond, that takes up to one more second, and the error is also a transient TimedOutError or
    UnsureError. A timeout of 0 tries once.
    """

    def __init__(self, handle: Handle, name: str) -> None:
        self.name = name
        self._handle = handle
        self._name = _convert.text(name)

    def push(self, value: _convert.Data, *, id: str | None = None) -> None:
        """Appends a value. `id` is an idempotency key, as in a Space."""
        value = _convert.data(value)
        finish_write(
            self._handle.request("shoal_queue_push", self._name, value, len(value), _convert.optional_text(id))
        )

    def pop(self, *, timeout: float | None = None, failed: bool = False) -> bytes:
        """Removes the first value of the queue or its failed list. Unlike with take(), a crash loses the value."""
        options = _convert.options(_abi.QueueOptions, failed=failed)
        with self._handle.start_waiting("shoal_queue_pop", self._name, wait=timeout, options=options) as op:
            return _await_job(op, timeout)[0]

    def take(
        self,
        *,
        timeout: float | None = None,
        ttl: float | None = None,
        tries: int | None = None,
        retry_delay: float = 0,
        holder: str | None = None,
    ) -> Job:
        """Claims the first value. Unless the job is done, it is delivered again, up to `tries` times (5 by default)."""
        options = _convert.options(
            _abi.QueueOptions,
            ttl_ms=_convert.option_ms("ttl", ttl),
            holder=_convert.optional_text(holder),
            tries=_convert.positive("tries", tries),
            retry_delay_ms=_convert.wait_ms("retry_delay", retry_delay),
        )
        op = self._handle.start_waiting("shoal_queue_take", self._name, wait=timeout, options=options)
        return Job(op, self.name, retry_delay, timeout)

    def list(self, *, failed: bool = False) -> Iterator[bytes]:
        """Yields the values of the queue or its failed list, without removing them."""
        op = self._handle.stream("shoal_queue_list", self._name, _convert.options(_abi.QueueOptions, failed=failed))
        return (entry.value for entry in entries(op))
