"""Connecting to a swarm."""

from collections.abc import Sequence
from typing import Self

from . import _abi, _convert
from ._handle import Handle
from .buckets import Buckets
from .counters import Counter
from .keys import Space
from .locks import Locks
from .pools import Pool
from .queues import Queue
from .services import Service
from .status import Status, read_status
from .storage import Storage
from .transactions import Transaction
from .trees import Trees


class Client(Trees, Buckets, Locks, Storage):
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

    def pool(self, name: str = "default") -> Pool:
        return Pool(self._handle, name)

    def status(self) -> Status:
        """Returns the swarm's health and nodes, as the responding node sees them."""
        return read_status(self._handle)

    @property
    def stale_age(self) -> float:
        """The greatest age in seconds of the states that a `stale` client has read; infinite if it is unknown."""
        return self._handle.stale_age()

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
    stall_timeout: float | None = None,
    stale: bool = False,
) -> Client:
    """Connects to a swarm, or raises UnreachableError. Without arguments it chooses one as the commands do.

    Give at most one of `dirs`, the data directories of local nodes in order of preference; `swarm`, the name of a
    login; and `credentials`, the text from 'shoal login --print'.

    `retry` is how many seconds a failed request is retried: 30 by default, and 0 with a single local node. `timeout`
    limits each request in seconds, except for transfers, listings, watches, and waits for other clients.
    `stall_timeout` limits each wait for progress in a transfer or a listing.

    With `stale`, the client is read-only, and reads files from any reachable replica if there is no quorum.
    """
    return open_client(Handle, dirs, swarm, credentials, retry, timeout, stall_timeout, stale)


def open_client(
    handle_type: type[Handle],
    dirs: Sequence[_convert.FilePath],
    swarm: str | None,
    credentials: str | None,
    retry: float | None,
    timeout: float | None,
    stall_timeout: float | None,
    stale: bool,
) -> Client:
    _convert.wait_ms("timeout", timeout)
    _convert.wait_ms("stall_timeout", stall_timeout)
    options = _convert.options(
        _abi.OpenOptions,
        dirs=_convert.array([_convert.path(folder) for folder in dirs]),
        dir_count=len(dirs),
        swarm=_convert.optional_text(swarm),
        credentials=None if credentials is None else _convert.secret(credentials),
        retry_ms=_convert.option_ms("retry", retry),
        stale=stale,
    )
    handle = handle_type(options, timeout)
    handle.stall_timeout = stall_timeout
    try:
        handle.request("shoal_connect").finish()
    except BaseException:
        handle.close()
        raise
    return Client(handle)
