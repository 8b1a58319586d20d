"""Owns the library's handles and operations, so that no Python code can reach freed memory.

A handle is freed only after its last operation, and an operation only between two calls. That holds for a close from
another thread, from a signal handler and from the garbage collector. A child of fork() touches neither.
"""

import ctypes
import math
import os
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from typing import Any, Self, TypeVar

from . import _abi, _convert
from ._library import error_of, library
from ._overlap import Steps
from .errors import ClosedError, ShoalError, TimedOutError

T = TypeVar("T")

SLICE_MS = 100  # Python runs signal handlers only between calls, so no call waits longer


class Handle:
    """A `struct shoal`. Its operations block the calling thread. The two timeouts are those of connect()."""

    def __init__(self, options: _abi.OpenOptions, timeout: float | None) -> None:
        self.pointer = ctypes.c_void_p()
        self.closed = False
        self.timeout = timeout
        self.stall_timeout: float | None = None
        self.pins: weakref.WeakSet[Operation] = weakref.WeakSet()  # see _pin.py
        self._getpid = os.getpid  # finalizers may run after the module's globals are gone
        self._pid = os.getpid()
        self._mutex = threading.RLock()
        self._operations: dict[int, weakref.ref[Operation]] = {}
        self.lib = library()
        if status := self.lib.shoal_open(options, self.pointer):
            raise error_of(status, self.lib.shoal_error())
        self.lib.shoal_protect_sse(self.pointer, True)

    @property
    def inherited(self) -> bool:
        return self._pid != self._getpid()

    def check(self) -> None:
        if self.inherited:
            raise ClosedError("the client belongs to the parent process; call shoal.connect() again after fork()")
        if self.closed:
            raise ClosedError("the client is closed")

    def call(self, function: str, *arguments: object) -> int:
        """Calls a function of the handle that starts no operation."""
        with self._mutex:
            self.check()
            result: int = getattr(self.lib, function)(self.pointer, *arguments)
        return result

    def stale_age(self) -> float:
        age_ms = self.call("shoal_stale_age")
        return math.inf if age_ms == _abi.AGE_UNKNOWN else age_ms / 1000

    def start(self, function: str, *arguments: object, timeout: float | None = None) -> "Operation":
        """Starts an operation that may last for `timeout`. Without that, the client's timeout limits each wait."""
        self.check()
        timeout_ms = _convert.option_ms("timeout", timeout)
        op = Operation(self, self.timeout if timeout is None else None)
        with self._mutex:
            self._operations[id(op)] = weakref.ref(op)
        try:
            op.begin(function, arguments, timeout_ms)
        except BaseException:
            op.close()
            raise
        return op

    def request(self, function: str, *arguments: object, timeout: float | None = None) -> "Operation":
        """Starts an operation that may last for `timeout`, or else for the client's."""
        return self.start(function, *arguments, timeout=self.timeout if timeout is None else timeout)

    def send(self, function: str, *arguments: object, timeout: float | None = None) -> Steps["Operation"]:
        """As request(), but the time counts only after the yield, because other files may be ahead on the link."""
        timeout_ms = _convert.option_ms("timeout", self.timeout if timeout is None else timeout)
        op = self.start(function, *arguments)
        op.idle_timeout = None
        try:
            yield
            if timeout_ms:
                op.set_timeout(timeout_ms)
        except BaseException:
            op.close()
            raise
        return op

    def stream(self, function: str, *arguments: object, timeout: float | None = None) -> "Operation":
        """Starts a transfer or a listing that may last for `timeout`. Otherwise `stall_timeout` limits each wait."""
        op = self.start(function, *arguments, timeout=timeout)
        op.idle_timeout = self.stall_timeout if timeout is None else None
        return op

    def start_waiting(self, function: str, *arguments: object, wait: float | None, options: object) -> "Operation":
        """Starts a wait for other clients. The client's timeout applies only to a single attempt."""
        op = self.start(function, *arguments, _convert.wait_ms("timeout", wait), options)
        if wait != 0:
            op.idle_timeout = None
        return op

    # The asyncio client overrides the next five methods.

    def prepare(self, op: "Operation", pointer: int | None) -> None:
        """Sets how long each attempt of a new operation blocks."""
        self.lib.shoal_op_set_wait(pointer, SLICE_MS)

    def touched(self) -> None:
        """Follows each call into the library."""

    def pause(self, op: "Operation", seconds: float | None) -> None:
        """Follows a pending attempt. It may wait for progress, for at most that long."""

    def offload(self, action: Callable[[], T]) -> T:
        """Runs local IO that may take long."""
        return action()

    def free(self, pointer: int) -> None:
        """It waits while the value of a cancelled pop is being returned."""
        self.lib.shoal_close(pointer)

    def forget(self, op: "Operation") -> None:
        self._operations.pop(id(op), None)
        self._free_if_unused()

    def _free_if_unused(self) -> None:
        with self._mutex:
            if self.closed and not self._operations:
                pointer, self.pointer.value = self.pointer.value, None
                if pointer:
                    self.free(pointer)

    def close(self) -> None:
        self.closed = True
        if self.inherited:
            return
        for reference in reversed(self._operations.copy().values()):  # cancel waiters before releasing their lock
            if op := reference():
                op.close()
        self._free_if_unused()

    def __del__(self) -> None:
        self.close()


class Operation:
    """A `struct shoal_op`. Closing it cancels it. It fails if one wait lasts for `idle_timeout` seconds."""

    def __init__(self, handle: Handle, idle_timeout: float | None) -> None:
        self.closed = False
        self.idle_timeout = idle_timeout
        self.handle = handle
        self._lib = handle.lib
        self._pointer: int | None = None
        self._mutex = threading.RLock()
        self._busy = False

    def check(self) -> None:
        self.handle.check()
        if self.closed:
            raise ClosedError("the operation is closed")

    def _exclusively(self, action: Callable[[], T]) -> T:
        self.check()  # after fork(), a thread that no longer exists may own the mutex
        try:
            with self._mutex:
                if self._busy:
                    raise RuntimeError("reentrant call, as from a signal handler, on an object that is in use")
                try:
                    self._busy = True
                    self.check()
                    return action()
                finally:
                    self._busy = False
                    self.handle.touched()
        finally:
            if self.closed:  # a close during the call could not free it
                self.close()

    def begin(self, function: str, arguments: tuple[object, ...], timeout_ms: int) -> None:
        def action() -> None:
            self._pointer = getattr(self._lib, function)(self.handle.pointer, *arguments)
            self.handle.prepare(self, self._pointer)
            if timeout_ms:
                self._lib.shoal_op_set_timeout(self._pointer, timeout_ms)

        self._exclusively(action)

    def set_timeout(self, timeout_ms: int) -> None:
        self._exclusively(lambda: self._lib.shoal_op_set_timeout(self._pointer, timeout_ms))

    def attempt(self, function: str, *arguments: object, then: Callable[[], None] | None = None) -> int:
        """Calls the function once, and returns a status that is no error. `then` copies the results of a success."""

        def action() -> int:
            status: int = getattr(self._lib, function)(self._pointer, *arguments)
            if status < 0:
                raise error_of(status, self._lib.shoal_op_error(self._pointer))
            if status == 0 and then:
                then()
            return status

        return self._exclusively(action)

    def pause(self, began: float, timeout: float | None = None) -> None:
        """Follows a pending attempt of a wait that began at that time. The operation continues after `timeout`."""
        waited = time.monotonic() - began
        if timeout is not None and waited >= timeout:
            raise TimedOutError("no result arrived within the timeout")
        left = [limit - waited for limit in (timeout, self.idle_timeout) if limit is not None and limit > waited]
        if self.idle_timeout is not None and waited >= self.idle_timeout:
            self.set_timeout(0)  # it knows if a change was sent
        self.handle.pause(self, min(left, default=None))

    def call(
        self, function: str, *arguments: object, then: Callable[[], None] | None = None, timeout: float | None = None
    ) -> int:
        """Repeats the attempt while it is pending."""
        began = time.monotonic()
        while (status := self.attempt(function, *arguments, then=then)) == _abi.PENDING:
            self.pause(began, timeout)
        return status

    def next(
        self,
        function: str,
        struct: type[ctypes.Structure],
        copy: Callable[[Any], T],
        timeout: float | None = None,
        arguments: tuple[object, ...] = (),
    ) -> T | None:
        """Returns a copy of the function's next result, or None if there is none."""
        address = ctypes.c_void_p()
        results: list[T] = []
        self.call(
            function,
            *arguments,
            address,
            then=lambda: results.append(copy(struct.from_address(address.value or 0))),
            timeout=timeout,
        )
        return results[0] if results else None

    def take(
        self, function: str, struct: type[ctypes.Structure], copy: Callable[[Any], T], timeout: float | None = None
    ) -> T:
        if (result := self.next(function, struct, copy, timeout)) is None:
            raise ShoalError(f"{function} returned no result")
        return result

    def drain(self, function: str, struct: type[ctypes.Structure], copy: Callable[[Any], T]) -> Iterator[T]:
        """Yields the remaining results, and closes the operation."""
        with self:
            while (result := self.next(function, struct, copy)) is not None:
                yield result

    def finish(self, function: str = "shoal_wait", *arguments: object) -> None:
        with self:
            self.call(function, *arguments)

    def close(self) -> None:
        self.closed = True
        if self.handle.inherited:
            return
        with self._mutex:
            if self._busy:
                return
            try:
                self._busy = True
                pointer, self._pointer = self._pointer, None
                self._lib.shoal_op_free(pointer)
            finally:
                self._busy = False
        self.handle.forget(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()
