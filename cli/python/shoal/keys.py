"""Spaces of keys, and watches on them."""

import ctypes
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal, Self

from . import _abi, _convert
from ._handle import Handle, Operation
from .errors import ClosedError, NotFoundError
from .file_info import reporting_existence

EventKind = Literal["put", "remove", "reset", "progress", "cut_off"]


@dataclass(frozen=True)
class Entry:
    """A key. `revision` is that of its last change, and `version` counts its changes from 1."""

    key: str
    value: bytes
    revision: int
    created: int
    version: int
    lease: int | None


@dataclass(frozen=True)
class Event:
    """One event of a watch. Only "put" and "remove" have a `key`.

    "reset": a listing of all keys follows as "put" events, so discard any cached keys.
    "progress": all changes up to `revision` were delivered, so a new watch can resume there unless `listing` is true.
    "cut_off": the node cannot reach the leader, so changes may be late.
    """

    kind: EventKind
    key: str
    value: bytes
    revision: int
    listing: bool


def copy_entry(key: _abi.Key) -> Entry:
    value = ctypes.string_at(key.value, key.value_size)
    return Entry(_convert.decode(key.key), value, key.revision, key.created, key.version, key.lease or None)


def _copy_event(event: _abi.WatchEvent) -> Event:
    if event.kind == _abi.WATCH_KEY:
        entry = copy_entry(event.key.contents)
        return Event("put" if entry.version else "remove", entry.key, entry.value, entry.revision, event.listing)
    kinds: dict[int, EventKind] = {_abi.WATCH_RESET: "reset", _abi.WATCH_PROGRESS: "progress"}
    return Event(kinds.get(event.kind, "cut_off"), "", b"", event.revision, event.listing)


def finish_write(op: Operation) -> tuple[int, int]:
    """Returns the revision of a write to one space, and the number of keys that it changed."""
    with op:
        op.call("shoal_wait")
        return op.take("shoal_txn_result", _abi.TxnResult, lambda result: (result.revision, result.changes))


def entries(op: Operation) -> Iterator[Entry]:
    """A space that does not exist yet has no keys."""
    try:
        yield from op.drain("shoal_key_next", _abi.Key, copy_entry)
    except NotFoundError:
        return


class Watch(Iterator[Event]):
    """Yields each change once and in order, also across a failover. close(), from any thread, ends the iteration."""

    def __init__(self, op: Operation, progress: bool) -> None:
        self._op = op
        self._op.idle_timeout = None
        self._progress = progress
        self._stopped = False

    def get(self, timeout: float | None = None) -> Event:
        """Returns the next event. After TimedOutError the watch continues."""
        _convert.wait_ms("timeout", timeout)
        deadline = None if timeout is None else time.monotonic() + timeout
        while True:
            left = None if deadline is None else deadline - time.monotonic()
            event = self._op.take("shoal_watch_next", _abi.WatchEvent, _copy_event, left)
            if self._progress or event.kind not in ("progress", "cut_off"):
                return event

    def __next__(self) -> Event:
        try:
            return self.get()
        except ClosedError:
            if self._stopped:
                raise StopIteration from None
            raise

    def close(self) -> None:
        self._stopped = True
        self._op.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Space:
    """An ordered map from text keys to bytes. Its first write creates it.

    An `id` is an idempotency key: for 24 hours, a retry of the same change with it returns the first result.
    """

    def __init__(self, handle: Handle, name: str) -> None:
        self.name = name
        self._handle = handle
        self._name = _convert.text(name)

    def entry(self, key: str, *, revision: int | None = None, stale: bool = False) -> Entry:
        """Returns a key with its revisions, or raises NotFoundError. `stale` reads the node's own replica."""
        options = _convert.options(_abi.ReadOptions, revision=_convert.positive("revision", revision), stale=stale)
        with self._handle.request("shoal_kv_get", self._name, _convert.text(key), options) as op:
            return op.take("shoal_key_next", _abi.Key, copy_entry)

    def get(self, key: str, *, revision: int | None = None, stale: bool = False) -> bytes | None:
        """Returns the value of a key, or None."""
        try:
            return self.entry(key, revision=revision, stale=stale).value
        except NotFoundError:
            return None

    def list(self, prefix: str = "", *, revision: int | None = None, stale: bool = False) -> Iterator[Entry]:
        """Yields the keys that begin with `prefix`, in order and as of one revision."""
        options = _convert.options(_abi.ReadOptions, revision=_convert.positive("revision", revision), stale=stale)
        return entries(self._handle.stream("shoal_kv_list", self._name, _convert.text(prefix), options))

    def put(
        self,
        key: str,
        value: _convert.Data,
        *,
        if_absent: bool = False,
        if_revision: int | None = None,
        ttl: float | None = None,
        id: str | None = None,
    ) -> int:
        """Sets a key, and returns the revision. With `ttl`, the key is removed after that many seconds."""
        value = _convert.data(value)
        options = _convert.options(
            _abi.WriteOptions,
            id=_convert.optional_text(id),
            if_absent=if_absent,
            if_revision=_convert.positive("if_revision", if_revision),
            ttl_ms=_convert.option_ms("ttl", ttl),
        )
        op = self._handle.request("shoal_kv_put", self._name, _convert.text(key), value, len(value), options)
        with reporting_existence(if_absent):
            return finish_write(op)[0]

    def remove(self, key: str, *, prefix: bool = False, if_revision: int | None = None, id: str | None = None) -> int:
        """Removes a key, or with `prefix` all keys that begin with it. Returns the number of removed keys."""
        options = _convert.options(
            _abi.WriteOptions,
            id=_convert.optional_text(id),
            if_revision=_convert.positive("if_revision", if_revision),
            prefix=prefix,
        )
        return finish_write(self._handle.request("shoal_kv_remove", self._name, _convert.text(key), options))[1]

    def watch(self, key: str = "", *, prefix: bool = False, after: int | None = None, progress: bool = False) -> Watch:
        """Follows a key, a prefix, or by default all keys. It begins with a listing, or after the revision `after`.

        `progress` adds the events "progress" and "cut_off".
        """
        options = _convert.options(_abi.ReadOptions, prefix=prefix, revision=_convert.positive("after", after))
        return Watch(self._handle.start("shoal_watch", self._name, _convert.text(key), options), progress)
