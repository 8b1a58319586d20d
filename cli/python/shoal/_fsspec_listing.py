"""The lowest layer of the fsspec file system: its connection, and the descriptions of files and folders."""

import errno
import os
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import datetime
from functools import partial
from typing import Any

import fsspec  # type: ignore[import-not-found, import-untyped, unused-ignore]

from . import _convert
from ._fsspec_batches import unless_overridden
from ._overlap import Steps, complete
from .client import Client, connect
from .errors import AuthError, DeniedError, InvalidError, NotFoundError
from .file_info import FileInfo, take_info

Entry = dict[str, Any]

_listed: ContextVar[dict[str, Entry] | None] = ContextVar("listed", default=None)
_FSSPEC_OPTIONS = {"asynchronous", "loop", "use_listings_cache", "listings_expiry_time", "max_paths", "auto_mkdir"}


def _directory(name: str) -> Entry:
    return {"name": name, "size": 0, "type": "directory"}


def entry_of(info: FileInfo) -> Entry:
    name = info.name if "/" in info.name else f"default/{info.name}"
    if name.endswith("/"):
        return _directory(name[:-1])
    return {"name": name, "size": info.size, "type": "file", "mtime": info.modified, "version": info.version}


def os_error(number: int, path: str) -> OSError:
    return OSError(number, os.strerror(number), path)


def _raise_unless_invisible(error: OSError) -> None:
    if isinstance(error, AuthError) or not isinstance(error, FileNotFoundError | DeniedError):
        raise error


@contextmanager
def planning() -> Iterator[dict[str, Entry]]:
    """Keeps the results of find(), because the base class asks for the type of each name that it has listed."""
    listed: dict[str, Entry] = {}
    token = _listed.set(listed)
    try:
        yield listed
    finally:
        _listed.reset(token)


class Listing(fsspec.AbstractFileSystem):  # type: ignore[misc]
    protocol = "shoal"

    def __init__(
        self,
        dirs: _convert.FilePath | Sequence[_convert.FilePath] = (),
        swarm: str | None = None,
        credentials: str | None = None,
        retry: float | None = None,
        timeout: float | None = None,
        stall_timeout: float | None = None,
        stale: bool = False,
        **options: Any,
    ) -> None:
        if unknown := options.keys() - _FSSPEC_OPTIONS:  # a misspelt `swarm` would select another login
            raise TypeError(f"unknown storage option {min(unknown)!r}")
        super().__init__(**options)
        folders = [dirs] if isinstance(dirs, str | os.PathLike) else dirs
        self._connect = partial(
            connect,
            *folders,
            swarm=swarm,
            credentials=credentials,
            retry=retry,
            timeout=timeout,
            stall_timeout=stall_timeout,
            stale=stale,
        )
        self._client: Client | None = None
        self._connecting = threading.Lock()

    @property
    def client(self) -> Client:
        """It connects on first use, and again in a child of fork()."""
        with self._connecting:
            if self._client is None or self._client.closed or self._client._handle.inherited:
                self._client = self._connect()
            return self._client

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        path = super()._strip_protocol(path)
        return path if isinstance(path, list) else path.lstrip("/")

    def _file_name(self, path: str) -> str:
        """The client would take a name without a slash for a key of the bucket "default"."""
        name: str = self._strip_protocol(path)
        if "/" not in name:
            raise IsADirectoryError(errno.EISDIR, "Is a bucket; give shoal://BUCKET/KEY", name)
        return name

    def _head(self, name: str) -> Steps[FileInfo]:
        """Unlike stat(), it does not count the replicas of each chunk."""
        with (yield from self.client._handle.send("shoal_head", _convert.text(name), None)) as op:
            if (info := take_info(op)).is_marker:
                raise NotFoundError(f"{name}: no such file")
            return info

    def info(self, path: str, **_: Any) -> Entry:
        return complete(self._describe(self._strip_protocol(path)))

    def _describe(self, name: str) -> Steps[Entry]:
        if "/" not in name:
            if name and not self.client.exists(f"{name}/"):
                self.client.bucket(name)
            return _directory(name)
        try:
            return entry_of((yield from self._head(name)))
        except (NotFoundError, DeniedError) as error:  # the rights for a folder do not cover its name without a slash
            if (yield from self.client._has_folder(f"{name}/")):
                return _directory(name)
            raise (os_error(errno.ENOENT, name) if isinstance(error, NotFoundError) else error) from None

    def _type(self, path: str) -> Steps[str | None]:
        """The base class would report a file as missing after any error."""
        name = self._strip_protocol(path)
        describe = unless_overridden(self.info, Listing.info, self._describe)
        try:
            return str(((_listed.get() or {}).get(name) or (yield from describe(name)))["type"])
        except FileNotFoundError:
            return None

    def exists(self, path: str, **_: Any) -> bool:
        return complete(self._type(path)) is not None

    def isfile(self, path: str) -> bool:
        return complete(self._type(path)) == "file"

    def isdir(self, path: str) -> bool:
        return complete(self._type(path)) == "directory"

    def modified(self, path: str) -> datetime:
        return complete(self._head(self._file_name(path))).modified

    def _list(self, name: str, *, folders: bool) -> Iterator[Entry]:
        if not name:
            yield from (_directory(bucket.name) for bucket in self.client.buckets())
            return
        with suppress(NotFoundError):
            entries = map(entry_of, self.client.list(f"{name}/", folders=folders))
            yield from (entry for entry in entries if entry["name"].rstrip("/") != name)

    def ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        name = self._strip_protocol(path)
        entries = list(self._list(name, folders=True))
        if not entries and (entry := self.info(name))["type"] == "file":
            entries = [entry]
        return entries if detail else [entry["name"] for entry in entries]

    def walk(
        self,
        path: str,
        maxdepth: int | None = None,
        topdown: bool = True,
        on_error: Any = _raise_unless_invisible,
        **options: Any,
    ) -> Iterator[Any]:
        """Omits only missing and forbidden folders. The base class would omit a folder after any error."""
        on_error = options.setdefault("inherited_on_error", on_error)  # it passes only the options on to subfolders
        yield from super().walk(path, maxdepth, topdown, on_error, **options)

    def _descend(self, name: str, depth: int | None) -> Iterator[Entry]:
        """Without a depth, one listing covers all of a folder."""
        by_level = depth is not None or not name
        for entry in self._list(name, folders=by_level):
            yield entry
            if by_level and entry["type"] == "directory" and depth != 1:
                yield from self._descend(entry["name"], depth and depth - 1)

    def find(
        self, path: str, maxdepth: int | None = None, withdirs: bool = False, detail: bool = False, **_: Any
    ) -> list[str] | dict[str, Entry]:
        if maxdepth is not None and maxdepth < 1:
            raise InvalidError("maxdepth must be at least 1")
        name = self._strip_protocol(path)
        found: dict[str, Entry] = {}
        for entry in self._descend(name, maxdepth):
            if entry["type"] == "file" or entry["name"] not in found:
                found[entry["name"]] = entry
            parent = entry["name"]
            while len(parent := parent.rpartition("/")[0]) >= max(1, len(name)) and parent not in found:
                found[parent] = _directory(parent)
        if name and not found:
            with suppress(FileNotFoundError):
                found[name] = self.info(name)
        if (listed := _listed.get()) is not None:
            listed.update((key, entry) for key, entry in found.items() if key != name)  # It may be a file too.
        names = sorted(key for key, entry in found.items() if withdirs or entry["type"] == "file")
        return {key: found[key] for key in names} if detail else names
