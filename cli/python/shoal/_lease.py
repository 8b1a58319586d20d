"""The common part of locks and jobs: a lease that the library renews."""

import abc
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Self

from . import _abi
from ._handle import Operation
from .errors import ExpiredError, LockLostError, ShoalError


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

    def check(self) -> None:
        """Raises LockLostError unless the lease is certain to be valid. It does not wait for the network."""
        lease_id(self._op)

    @property
    def held(self) -> bool:
        try:
            self.check()
        except ShoalError:
            return False
        return True

    def _end(self, function: str, *arguments: object) -> None:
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
