"""The client for asyncio. Start with connect().

Each class has the methods of its namesake in `shoal`, with the same arguments and errors. Those that use the network
are coroutines, listings and watches are asynchronous iterators, and `async with` replaces `with`.
"""

import asyncio
import functools
from collections.abc import Callable, Coroutine, Generator, Iterator
from typing import Any, Concatenate, Generic, Literal, ParamSpec, Self, TypeVar, Unpack, cast, overload

import shoal

from . import _convert
from ._loop import LoopHandle, run
from .client import open_client
from .file_info import PutOptions
from .transactions import Steps

__all__ = [
    "Client",
    "Counter",
    "Job",
    "Listing",
    "Lock",
    "Pool",
    "Queue",
    "Reader",
    "Registration",
    "Service",
    "Space",
    "Transaction",
    "Watch",
    "Writer",
    "connect",
]

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")
W = TypeVar("W")
B = TypeVar("B", bound="_Block[Any]")


class _Facade(Generic[T]):
    """Wraps an object of the blocking client, and shares its attributes."""

    def __init__(self, inner: T) -> None:
        self._inner = inner

    def __getattr__(self, name: str) -> object:
        if name.startswith("_") or callable(value := getattr(self._inner, name)):
            raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
        return value


class _Block(_Facade[T]):
    async def __aenter__(self) -> Self:
        self._inner.__enter__()  # type: ignore[attr-defined]
        return self

    async def __aexit__(self, *exception: object) -> None:
        await run(lambda: self._inner.__exit__(*exception))  # type: ignore[attr-defined]


class _Opening(Coroutine[Any, Any, B]):
    """A coroutine that `async with` also accepts."""

    def __init__(self, wrap: Callable[[R], B], action: Callable[[], R]) -> None:
        self._coroutine = run(lambda: wrap(action()))

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, Any, B]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> B:
        self._block = await self
        return await self._block.__aenter__()

    async def __aexit__(self, *exception: object) -> None:
        await self._block.__aexit__(*exception)


def _coroutine(
    method: Callable[Concatenate[T, P], R],
) -> Callable[Concatenate[_Facade[Any], P], Coroutine[Any, Any, R]]:
    @functools.wraps(method)
    async def call(self: _Facade[T], /, *args: P.args, **kwargs: P.kwargs) -> R:
        return await run(lambda: method(self._inner, *args, **kwargs))

    return call


def _opening(
    wrap: Callable[[R], B], method: Callable[Concatenate[T, P], R]
) -> Callable[Concatenate[_Facade[Any], P], _Opening[B]]:
    @functools.wraps(method)
    def call(self: _Facade[T], /, *args: P.args, **kwargs: P.kwargs) -> _Opening[B]:
        return _Opening(wrap, lambda: method(self._inner, *args, **kwargs))

    return call


def _immediate(
    wrap: Callable[[R], W], method: Callable[Concatenate[T, P], R]
) -> Callable[Concatenate[_Facade[Any], P], W]:
    """For a method that never waits."""

    @functools.wraps(method)
    def call(self: _Facade[T], /, *args: P.args, **kwargs: P.kwargs) -> W:
        return wrap(method(self._inner, *args, **kwargs))

    return call


def _same(result: R) -> R:
    return result


class Listing(_Facade[Iterator[T]]):
    """An asynchronous iterator. A cancellation or an error ends it, and a further step then raises ClosedError."""

    _failed = False

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        if self._failed:  # it would otherwise seem complete
            raise shoal.ClosedError("the listing was interrupted; start a new one")
        try:
            item = await run(lambda: next(self._inner, None))
        except BaseException:
            self._failed = True
            raise
        if item is None:
            raise StopAsyncIteration
        return item


class _File(_Block[T]):
    """Tasks that share a file take turns."""

    name: str

    def __init__(self, inner: T) -> None:
        super().__init__(inner)
        self._turn = asyncio.Lock()

    async def _use(self, action: Callable[[], R]) -> R:
        async with self._turn:
            return await run(action)


class Reader(_File[shoal.Reader]):
    """A read that is cancelled or fails leaves the position unchanged."""

    info: shoal.FileInfo

    def _read(self, read: Callable[[int], bytes], size: int) -> bytes:
        position = self._inner.tell()
        try:
            return read(size)
        except BaseException:
            self._inner.seek(position)
            raise

    async def read(self, size: int = -1) -> bytes:
        return await self._use(lambda: self._read(self._inner.read, size))

    async def readline(self, size: int = -1) -> bytes:
        return await self._use(lambda: self._read(self._inner.readline, size))

    async def seek(self, offset: int, whence: int = 0) -> int:
        return await self._use(lambda: self._inner.seek(offset, whence))

    async def tell(self) -> int:
        return await self._use(self._inner.tell)

    async def close(self) -> None:
        await self._use(self._inner.close)

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Writer(_File[shoal.Writer]):
    """close(), or the end of a block without an exception, stores the file. A cancelled write discards it."""

    info: shoal.FileInfo | None

    async def write(self, content: bytes | bytearray | memoryview) -> int:
        return await self._use(lambda: self._inner.write(content))

    async def flush(self) -> None:
        await self._use(self._inner.flush)

    async def close(self) -> None:
        await self._use(self._inner.close)

    abort = _immediate(_same, shoal.Writer.abort)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        try:
            if exception[0] is None:
                await self.close()
        finally:
            self.abort()


class Watch(_Block[shoal.Watch]):
    """A cancelled wait loses no event."""

    get = _coroutine(shoal.Watch.get)
    close = _immediate(_same, shoal.Watch.close)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> shoal.Event:
        if (event := await run(lambda: next(self._inner, None))) is None:
            raise StopAsyncIteration
        return event


class Space(_Facade[shoal.Space]):
    entry = _coroutine(shoal.Space.entry)
    get = _coroutine(shoal.Space.get)
    list = _immediate(Listing[shoal.Entry], shoal.Space.list)
    put = _coroutine(shoal.Space.put)
    remove = _coroutine(shoal.Space.remove)
    watch = _immediate(Watch, shoal.Space.watch)


class Transaction(Steps):
    async def commit(self) -> shoal.TransactionResult:
        return await run(self._commit)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        await run(lambda: self._leave(error))


class Counter(_Facade[shoal.Counter]):
    get = _coroutine(shoal.Counter.get)
    add = _coroutine(shoal.Counter.add)
    set = _coroutine(shoal.Counter.set)


class Lock(_Block[shoal.Lock]):
    token: int
    fence: shoal.Fence
    held: bool

    check = _immediate(_same, shoal.Lock.check)
    release = _coroutine(shoal.Lock.release)


class Job(_Block[shoal.Job]):
    """A cancellation within its block abandons it."""

    value: bytes
    tries: int
    held: bool

    check = _immediate(_same, shoal.Job.check)
    done = _coroutine(shoal.Job.done)
    fail = _coroutine(shoal.Job.fail)
    abandon = _coroutine(shoal.Job.abandon)


class Queue(_Facade[shoal.Queue]):
    """A cancelled pop() or take() leaves the value in its place, and uses none of its tries."""

    push = _coroutine(shoal.Queue.push)
    pop = _coroutine(shoal.Queue.pop)
    take = _opening(Job, shoal.Queue.take)
    list = _immediate(Listing[bytes], shoal.Queue.list)


class Registration(_Block[shoal.Registration]):
    check = _coroutine(shoal.Registration.check)
    update = _coroutine(shoal.Registration.update)
    leave = _coroutine(shoal.Registration.leave)


class Service(_Facade[shoal.Service]):
    register = _opening(Registration, shoal.Service.register)
    deregister = _coroutine(shoal.Service.deregister)
    instances = _coroutine(shoal.Service.instances)


class Pool(_Facade[shoal.Pool]):
    submit = _coroutine(shoal.Pool.submit)
    jobs = _coroutine(shoal.Pool.jobs)
    tasks = _coroutine(shoal.Pool.tasks)
    wait = _coroutine(shoal.Pool.wait)
    stop = _coroutine(shoal.Pool.stop)
    remove = _coroutine(shoal.Pool.remove)


class Client(_Block[shoal.Client]):
    """A connection for the tasks of one event loop. That loop renews its leases, so it must not be blocked."""

    closed: bool
    stale_age: float

    @overload
    def open(
        self, name: str, mode: Literal["rb"] = "rb", *, version: str | None = None, raw: bool = False
    ) -> _Opening[Reader]: ...

    @overload
    def open(self, name: str, mode: Literal["wb", "xb"], **options: Unpack[PutOptions]) -> _Opening[Writer]: ...

    def open(self, name: str, mode: Any = "rb", **options: Any) -> _Opening[Any]:
        """Opens a binary file."""
        if mode not in ("rb", "wb", "xb"):
            raise shoal.InvalidError(f"{name}: mode {mode!r} is not supported; use rb, wb or xb")
        wrap: Callable[[Any], _Block[Any]] = Reader if mode == "rb" else Writer
        return _Opening(wrap, lambda: self._inner.open(name, mode, **options))

    def transaction(self, space: str | None = None, *, id: str | None = None) -> Transaction:
        return Transaction(self._inner._handle, space, id)

    kv = _immediate(Space, shoal.Client.kv)
    counter = _immediate(Counter, shoal.Client.counter)
    queue = _immediate(Queue, shoal.Client.queue)
    service = _immediate(Service, shoal.Client.service)
    pool = _immediate(Pool, shoal.Client.pool)
    list = _immediate(Listing[shoal.FileInfo], shoal.Client.list)
    lock = _opening(Lock, shoal.Client.lock)
    semaphore = _opening(Lock, shoal.Client.semaphore)
    elect = _opening(Lock, shoal.Client.elect)
    barrier = _coroutine(shoal.Client.barrier)
    contenders = _coroutine(shoal.Client.contenders)
    put = _coroutine(shoal.Client.put)
    get = _coroutine(shoal.Client.get)
    upload = _coroutine(shoal.Client.upload)
    download = _coroutine(shoal.Client.download)
    upload_tree = _coroutine(shoal.Client.upload_tree)
    download_tree = _coroutine(shoal.Client.download_tree)
    stat = _coroutine(shoal.Client.stat)
    exists = _coroutine(shoal.Client.exists)
    remove = _coroutine(shoal.Client.remove)
    copy = _coroutine(shoal.Client.copy)
    move = _coroutine(shoal.Client.move)
    undo = _coroutine(shoal.Client.undo)
    compose = _coroutine(shoal.Client.compose)
    buckets = _coroutine(shoal.Client.buckets)
    bucket = _coroutine(shoal.Client.bucket)
    create_bucket = _coroutine(shoal.Client.create_bucket)
    import_bucket_key = _coroutine(shoal.Client.import_bucket_key)
    set_bucket = _coroutine(shoal.Client.set_bucket)
    set_bucket_sse = _coroutine(shoal.Client.set_bucket_sse)
    remove_bucket = _coroutine(shoal.Client.remove_bucket)
    storage_policy = _coroutine(shoal.Client.storage_policy)
    set_storage_policy = _coroutine(shoal.Client.set_storage_policy)
    stored_size = _coroutine(shoal.Client.stored_size)
    status = _coroutine(shoal.Client.status)

    async def close(self) -> None:
        """As shoal.Client.close()."""
        await cast(LoopHandle, self._inner._handle).close_in_background()

    async def __aexit__(self, *_: object) -> None:
        await self.close()


def connect(
    *dirs: _convert.FilePath,
    swarm: str | None = None,
    credentials: str | None = None,
    retry: float | None = None,
    timeout: float | None = None,
    stall_timeout: float | None = None,
    stale: bool = False,
) -> _Opening[Client]:
    """As shoal.connect(). Use it with `await` or `async with`."""
    return _Opening(
        Client, lambda: open_client(LoopHandle, dirs, swarm, credentials, retry, timeout, stall_timeout, stale)
    )
