"""Owns the library's handles and operations, so that no Python code can reach freed memory.

A handle is freed only after its last operation, and an operation only between two calls. That holds for a close from
another thread, from a signal handler and from the garbage collector. A child of fork() touches neither.
"""

import ctypes
import os
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from typing import Any, Self, TypeVar

from . import _abi
from ._library import error_of, library
from .errors import ClosedError, ShoalError, TimedOutError

T = TypeVar("T")

SLICE_MS = 100  # Python runs signal handlers only between calls, so no call waits longer


class Handle:
    """A `struct shoal`. `timeout_ms` limits each request, unless it is 0."""

    def __init__(self, options: _abi.OpenOptions, timeout_ms: int) -> None:
        self.pointer = ctypes.c_void_p()
        self.closed = False
        self.timeout_ms = timeout_ms
        self._getpid = os.getpid  # finalizers may run after the module's globals are gone
        self._pid = os.getpid()
        self._mutex = threading.RLock()
        self._operations: dict[int, weakref.ref[Operation]] = {}
        self.lib = library()
        if status := self.lib.shoal_open(options, self.pointer):
            raise error_of(status, self.lib.shoal_error())

    @property
    def inherited(self) -> bool:
        return self._pid != self._getpid()

    def check(self) -> None:
        if self.inherited:
            raise ClosedError("the client belongs to the parent process; call shoal.connect() again after fork()")
        if self.closed:
            raise ClosedError("the client is closed")

    def start(self, function: str, *arguments: object) -> "Operation":
        """Starts an operation that may last for any time."""
        return self._start(function, arguments, 0)

    def request(self, function: str, *arguments: object) -> "Operation":
        """Starts an operation that is subject to the client's timeout."""
        return self._start(function, arguments, self.timeout_ms)

    def _start(self, function: str, arguments: tuple[object, ...], timeout_ms: int) -> "Operation":
        self.check()
        op = Operation(self)
        with self._mutex:
            self._operations[id(op)] = weakref.ref(op)
        try:
            op.begin(function, arguments, timeout_ms)
        except BaseException:
            op.close()
            raise
        return op

    def forget(self, op: "Operation") -> None:
        self._operations.pop(id(op), None)
        self._free_if_unused()

    def _free_if_unused(self) -> None:
        with self._mutex:
            if self.closed and not self._operations:
                pointer, self.pointer.value = self.pointer.value, None
                if pointer:
                    self.lib.shoal_close(pointer)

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
    """A `struct shoal_op`. Closing it cancels it."""

    def __init__(self, handle: Handle) -> None:
        self.closed = False
        self._handle = handle
        self._lib = handle.lib
        self._pointer: int | None = None
        self._mutex = threading.RLock()
        self._busy = False

    def check(self) -> None:
        self._handle.check()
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
        finally:
            if self.closed:  # a close during the call could not free it
                self.close()

    def begin(self, function: str, arguments: tuple[object, ...], timeout_ms: int) -> None:
        def action() -> None:
            self._pointer = getattr(self._lib, function)(self._handle.pointer, *arguments)
            self._lib.shoal_op_set_wait(self._pointer, SLICE_MS)
            if timeout_ms:
                self._lib.shoal_op_set_timeout(self._pointer, timeout_ms)

        self._exclusively(action)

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

    def call(
        self, function: str, *arguments: object, then: Callable[[], None] | None = None, timeout: float | None = None
    ) -> int:
        """Repeats the attempt while it is pending. The operation continues after a timeout."""
        began = time.monotonic()
        while (status := self.attempt(function, *arguments, then=then)) == _abi.PENDING:
            if timeout is not None and time.monotonic() - began >= timeout:
                raise TimedOutError("no result arrived within the timeout")
        return status

    def next(
        self, function: str, struct: type[ctypes.Structure], copy: Callable[[Any], T], timeout: float | None = None
    ) -> T | None:
        """Returns a copy of the function's next result, or None if there is none."""
        address = ctypes.c_void_p()
        results: list[T] = []
        self.call(
            function,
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
        if self._handle.inherited:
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
        self._handle.forget(self)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()
