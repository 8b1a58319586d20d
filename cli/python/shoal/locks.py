"""Locks, semaphores, elections and barriers."""

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Literal

from . import _abi, _convert
from ._handle import Handle, Operation
from ._lease import Leased, lease_id
from .errors import InvalidError, LockTimedOutError, UnavailableError
from .file_info import Fence

_KINDS = {"lock": _abi.KIND_LOCK, "semaphore": _abi.KIND_SEMAPHORE, "election": _abi.KIND_ELECTION}
_UINT32_MAX = 2**32 - 1


@dataclass(frozen=True)
class Contender:
    """A client that holds a lock, or waits for it."""

    holder: str
    token: int
    holds: bool
    shared: bool


class Lock(Leased):
    """A held lock, semaphore slot or leadership. `token` is its fencing token.

    The library renews it until release(), the end of its `with` block, or its garbage collection.
    """

    def __init__(self, op: Operation, name: str, fences: bool) -> None:
        super().__init__(op)
        self.name = name
        self._fences = fences
        try:
            self.token = lease_id(op)
        except BaseException:
            op.close()
            raise

    def __repr__(self) -> str:
        return f"<shoal.Lock {self.name!r}>"

    @property
    def fence(self) -> Fence:
        """The `fence` argument for changes to files."""
        if not self._fences:
            raise InvalidError(f"{self.name}: only a lock can fence files, not a semaphore or an election")
        return Fence(self.name, self.token)

    def release(self) -> None:
        """Raises LockLostError if the lock was lost earlier. A second call does nothing."""
        if not self._ended:
            self._end("shoal_unlock")

    def _leave(self, error: BaseException | None) -> None:
        self.release()


def _options(ttl: float | None, holder: str | None) -> _abi.LockOptions:
    ttl_ms = _convert.option_ms("ttl", ttl)
    return _convert.options(_abi.LockOptions, ttl_ms=ttl_ms, holder=_convert.optional_text(holder))


class Locks:
    """The methods of a client that wait for other clients. Clients are served in the order of arrival.

    Each raises TimedOutError after `timeout` seconds. If the node does not respond, that takes up to one more second,
    and the error is also an UnavailableError. A timeout of 0 tries once. If a client stops for `ttl` seconds (15 by
    default), it loses its lock. `holder` names the client in listings.
    """

    _handle: Handle

    @contextmanager
    def _joining(
        self, function: str, name: str, timeout: float | None, options: _abi.LockOptions, *limit: int
    ) -> Iterator[Operation]:
        began = time.monotonic()
        try:
            yield self._handle.start_waiting(function, _convert.text(name), *limit, wait=timeout, options=options)
        except UnavailableError as error:
            if type(error) is UnavailableError and timeout and time.monotonic() - began >= timeout:
                raise LockTimedOutError(str(error)) from None
            raise

    def lock(
        self,
        name: str,
        *,
        timeout: float | None = None,
        ttl: float | None = None,
        holder: str | None = None,
        shared: bool = False,
        guards: Sequence[str] = (),
    ) -> Lock:
        """Acquires a lock. The files in `guards` first begin to refuse changes without its `fence`."""
        options = _options(ttl, holder)
        options.shared = shared
        options.guards, options.guard_count = _convert.array(_convert.texts("guards", guards)), len(guards)
        with self._joining("shoal_lock", name, timeout, options) as op:
            return Lock(op, name, True)

    def semaphore(
        self,
        name: str,
        limit: int,
        *,
        timeout: float | None = None,
        ttl: float | None = None,
        holder: str | None = None,
    ) -> Lock:
        """Acquires one of `limit` slots. All clients must give the same limit."""
        limit = _convert.integer("limit", limit, 1, _UINT32_MAX)
        with self._joining("shoal_semaphore", name, timeout, _options(ttl, holder), limit) as op:
            return Lock(op, name, False)

    def elect(
        self, name: str, *, timeout: float | None = None, ttl: float | None = None, holder: str | None = None
    ) -> Lock:
        """Waits until this client is the leader."""
        with self._joining("shoal_elect", name, timeout, _options(ttl, holder)) as op:
            return Lock(op, name, False)

    def barrier(
        self,
        name: str,
        parties: int,
        *,
        timeout: float | None = None,
        ttl: float | None = None,
        holder: str | None = None,
    ) -> None:
        """Waits until `parties` clients have arrived."""
        parties = _convert.integer("parties", parties, 1, _UINT32_MAX)
        with self._joining("shoal_barrier", name, timeout, _options(ttl, holder), parties) as op:
            op.finish()

    def contenders(self, name: str, kind: Literal["lock", "semaphore", "election"] = "lock") -> list[Contender]:
        """Returns the holders and then the waiters. The holder of an election is its leader."""
        if kind not in _KINDS:
            raise InvalidError(f"{kind!r} is not a kind of lock; use one of {', '.join(_KINDS)}")
        op = self._handle.request("shoal_lock_list", _KINDS[kind], _convert.text(name))
        return list(op.drain("shoal_lock_next", _abi.LockEntry, _copy_contender))


def _copy_contender(entry: _abi.LockEntry) -> Contender:
    return Contender(_convert.decode(entry.holder), entry.token, entry.holds, entry.shared)
