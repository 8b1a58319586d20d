"""The common part of locks and jobs: a lease that the library renews."""

import abc
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Self

from . import _abi
from ._handle import Operation
from .errors import ClosedError, ExpiredError, LockLostError, ShoalError


@contextmanager
def _reporting_loss() -> Iterator[None]:
    try:
        yield
    except ExpiredError as error:
        raise LockLostError(str(error)) from None


def lease_id(op: Operation) -> int:
    """Waits until the lease is held."""
    with _reporting_loss():
        return op.take("shoal_lease_state", _abi.Lease, lambda lease: int(lease.id))


class Leased(abc.ABC):
    def __init__(self, op: Operation) -> None:
        self._op = op
        self._ended = False

    def check(self) -> None:
        """Raises LockLostError unless the lease is certain to be valid. It does not wait for the network."""
        if self._ended:
            raise ClosedError("the lease has been released")
        lease_id(self._op)

    @property
    def held(self) -> bool:
        try:
            self.check()
        except ShoalError:
            return False
        return True

    def _end(self, function: str, *arguments: object, pause: float = 0) -> None:
        """`pause` is the time for which the library waits on purpose."""
        self._ended = True
        timeout = self._op.handle.timeout
        self._op.idle_timeout = None if timeout is None else timeout + pause
        with _reporting_loss():
            self._op.finish(function, *arguments)

    @abc.abstractmethod
    def _leave(self, error: BaseException | None) -> None:
        """Ends the lease at the end of a `with` block."""

    def __enter__(self) -> Self:
        self.check()
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        """An exception of the block takes precedence."""
        try:
            self._leave(error)
        except ShoalError as failure:
            if error is None:
                raise
            error.add_note(f"{type(failure).__name__}: {failure}")

    def __del__(self) -> None:
        if not self._ended and not self._op.closed and not self._op.handle.inherited:
            self._op.close()
            message = f"{self!r} was dropped while it was held, which released it; keep it, or use `with`"
            warnings.warn(message, ResourceWarning, stacklevel=2)
