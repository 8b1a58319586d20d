"""Connecting to a swarm."""

from typing import Self

from . import _abi, _convert
from ._handle import Handle
from .counters import Counter
from .files import Files
from .keys import Space
from .locks import Locks
from .queues import Queue
from .services import Service
from .storage import Storage
from .transactions import Transaction


class Client(Files, Locks, Storage):
    """A connection to a swarm, from connect(). Threads may share it; a child of fork() needs its own."""

    def __init__(self, handle: Handle) -> None:
        self._handle = handle

    def kv(self, space: str) -> Space:
        return Space(self._handle, space)

    def transaction(self, space: str | None = None, *, id: str | None = None) -> Transaction:
        """`space` is the default of the steps, and `id` an idempotency key."""
        return Transaction(self._handle, space, id)

    def counter(self, name: str) -> Counter:
        return Counter(self._handle, name)

    def queue(self, name: str) -> Queue:
        return Queue(self._handle, name)

    def service(self, name: str) -> Service:
        return Service(self._handle, name)

    @property
    def closed(self) -> bool:
        return self._handle.closed

    def close(self) -> None:
        """Releases locks and discards unfinished files. Calls that wait in other threads raise ClosedError."""
        self._handle.close()

    def __enter__(self) -> Self:
        self._handle.check()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def connect(
    *dirs: _convert.FilePath,
    swarm: str | None = None,
    credentials: str | None = None,
    retry: float | None = None,
    timeout: float | None = None,
) -> Client:
    """Connects to a swarm, or raises UnreachableError. Without arguments it chooses one as the commands do.

    Give at most one of `dirs`, the data directories of local nodes in order of preference; `swarm`, the name of a
    login; and `credentials`, the text from 'shoal login --print'.

    `retry` is how many seconds a failed request is retried: 30 by default, and 0 with a single local node. `timeout`
    limits each request in seconds, except for transfers, listings, watches, and waits for other clients.
    """
    options = _convert.options(
        _abi.OpenOptions,
        dirs=_convert.array([_convert.path(folder) for folder in dirs]),
        dir_count=len(dirs),
        swarm=_convert.optional_text(swarm),
        credentials=None if credentials is None else _convert.secret(credentials),
        retry_ms=_convert.option_ms("retry", retry),
    )
    handle = Handle(options, _convert.option_ms("timeout", timeout))
    try:
        handle.request("shoal_connect").finish()
    except BaseException:
        handle.close()
        raise
    return Client(handle)
