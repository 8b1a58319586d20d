"""Runs the blocking client on an asyncio loop. Only local files and the end of a handle use another thread.

Each call runs in a greenlet. Where it would block, it hands an awaitable to its coroutine, and continues with the
result. A cancellation becomes an exception at that point, so the call cleans up as it does after Ctrl-C.
"""

import asyncio
import ctypes
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, TypeVar

import greenlet  # type: ignore[import-not-found, import-untyped, unused-ignore]

from . import _abi
from ._handle import Handle, Operation

T = TypeVar("T")

_CALLBACK = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_void_p)


async def run(action: Callable[[], T]) -> T:
    """Suspends only where the action waits, so a cancellation never discards its result."""
    call = greenlet.greenlet(action)
    outcome: Any = call.switch()
    while not call.dead:
        try:
            result = await outcome
        except BaseException as error:
            outcome = call.throw(error)
        else:
            outcome = call.switch(result)
    return outcome  # type: ignore[no-any-return]


def _wait(awaitable: Awaitable[T]) -> T:
    result: T = greenlet.getcurrent().parent.switch(awaitable)
    return result


def _wake(waiter: "asyncio.Future[None]") -> None:
    if not waiter.done():
        waiter.set_result(None)


class LoopHandle(Handle):
    """A handle whose descriptor and timers belong to the running loop."""

    def __init__(self, options: _abi.OpenOptions, timeout: float | None) -> None:
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._arming = self._awaits_close = False
        self._closing: asyncio.Future[None] | None = None
        self._waiters: dict[int, list[asyncio.Future[None]]] = {}  # by the id of the operation
        self._notified: dict[int, int] = {}  # the id of the operation for its pointer
        self._callback = _CALLBACK(self._notified.__setitem__)  # ctypes would swallow Ctrl-C in a Python function
        options.no_thread = True
        super().__init__(options, timeout)
        self._fd = self.lib.shoal_fd(self.pointer)
        self._loop.add_reader(self._fd, self._step)

    def _step(self) -> None:
        self.lib.shoal_run(self.pointer, 0)
        while self._notified:
            self._wake_waiters(self._notified.popitem()[1])
        self._arm()

    def _wake_waiters(self, op_id: int) -> None:
        for waiter in self._waiters.get(op_id, ()):
            _wake(waiter)

    def _arm(self) -> None:
        self._arming = False
        if self._timer:
            self._timer.cancel()
        if self.pointer.value and (milliseconds := self.lib.shoal_poll_timeout(self.pointer)) >= 0:
            self._timer = self._loop.call_later(milliseconds / 1000, self._step)

    def prepare(self, op: Operation, pointer: int | None) -> None:
        if asyncio.get_running_loop() is not self._loop:
            raise RuntimeError("the client belongs to another event loop; call shoal.aio.connect() in this one")
        self.lib.shoal_op_notify(pointer, self._callback, id(op))

    def touched(self) -> None:
        if not self._arming:
            self._arming = True
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._arm)  # any thread may collect an operation

    def pause(self, op: Operation, seconds: float | None) -> None:
        waiter = self._loop.create_future()
        timer = None if seconds is None else self._loop.call_later(seconds, _wake, waiter)
        waiters = self._waiters.setdefault(id(op), [])
        waiters.append(waiter)
        try:
            _wait(waiter)
        finally:
            waiters.remove(waiter)
            if not waiters:
                del self._waiters[id(op)]
            if timer:
                timer.cancel()

    def offload(self, action: Callable[[], T]) -> T:
        return _wait(self._loop.run_in_executor(None, action))

    def forget(self, op: Operation) -> None:
        if not self._loop.is_closed():
            self._wake_waiters(id(op))
        self.touched()
        super().forget(op)

    def free(self, pointer: int) -> None:
        self._loop.remove_reader(self._fd)
        if self._timer:
            self._timer.cancel()
        if self._awaits_close:
            self._closing = self._loop.run_in_executor(None, self.lib.shoal_close, pointer)
        else:
            super().free(pointer)

    async def close_in_background(self) -> None:
        """Unlike close(), it does not block the loop."""
        self._awaits_close = True
        try:
            self.close()
        finally:
            self._awaits_close = False
        if self._closing:
            await asyncio.shield(self._closing)
