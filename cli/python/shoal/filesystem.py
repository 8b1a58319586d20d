"""The fsspec file system for shoal://BUCKET/KEY. It needs the package fsspec."""

import asyncio
import errno
import glob
import os
import posixpath
import shutil
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import fsspec  # type: ignore[import-not-found, import-untyped, unused-ignore]
from fsspec.implementations.local import make_path_posix  # type: ignore[import-not-found, import-untyped, unused-ignore]

from . import _convert, _local
from ._block_cache import BlockCachedFile
from ._failed_writes import is_cleanup
from ._fsspec_files import CompressedFile, ReadFile, StagedFile, WriteFile
from ._fsspec_trees import Pair, select_downloads, select_uploads
from ._overlap import UNKNOWN_SIZE, Steps, Task, complete, overlap
from ._upload import warn_of_interruption
from .client import Client, connect
from .errors import AuthError, DeniedError, ExistsError, InvalidError, NotFoundError
from .file_info import FileInfo, change_options, take_info

T = TypeVar("T")
Entry = dict[str, Any]

_listed: ContextVar[dict[str, Entry] | None] = ContextVar("listed", default=None)
_FSSPEC_OPTIONS = {"asynchronous", "loop", "use_listings_cache", "listings_expiry_time", "max_paths", "auto_mkdir"}


def _directory(name: str) -> Entry:
    return {"name": name, "size": 0, "type": "directory"}


def _entry(info: FileInfo) -> Entry:
    name = info.name if "/" in info.name else f"default/{info.name}"
    if name.endswith("/"):
        return _directory(name[:-1])
    return {"name": name, "size": info.size, "type": "file", "mtime": info.modified, "version": info.version}


def _os_error(number: int, path: str) -> OSError:
    return OSError(number, os.strerror(number), path)


def _raise_unless_invisible(error: OSError) -> None:
    if isinstance(error, AuthError) or not isinstance(error, FileNotFoundError | DeniedError):
        raise error


def _refuse_unsafe_path(name: str, path: Any) -> None:
    """get() builds local paths from stored names, whose components may lead out of the target or onto another file."""
    if not isinstance(path, str | os.PathLike):
        return
    if {"", ".", ".."} & set(name.split("/")) & set(os.fspath(path).strip("/").split("/")):
        raise InvalidError(f"{name} has no safe local path; fetch it with get_file() to a path of your choice")


def _refuse_overlap(pairs: list[tuple[str, str]], *, moves: bool) -> None:
    sources, targets = {source for source, _ in pairs}, set()
    for source, target in pairs:
        if target != source and target in sources:
            raise InvalidError(f"{target} is both a source and the target of {source}; choose another target")
        if moves and target in targets:
            raise InvalidError(f"{target} is the target of several sources; move them separately")
        targets.add(target)


def _folders_of(pairs: list[tuple[str, str]], top: str) -> list[tuple[str, str]]:
    """The pairs of the folders from `top` down to these files, parents first."""
    folders = set()
    for source, target in pairs:
        while source != top and "/" in source and posixpath.basename(source) == posixpath.basename(target):
            source, target = posixpath.dirname(source), posixpath.dirname(target)
            folders.add((source, target))
    return sorted(folders)


@contextmanager
def _planning() -> Iterator[dict[str, Entry]]:
    """Keeps the results of find(), because the base class asks for the type of each name that it has listed."""
    listed: dict[str, Entry] = {}
    token = _listed.set(listed)
    try:
        yield listed
    finally:
        _listed.reset(token)


class _Plan:
    """Stands in for the file system in the base class's calls for many files, and collects the files that they select."""

    def __init__(self, fs: Any) -> None:
        self._fs = fs
        self.pairs: list[Pair] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._fs, name)

    def cat_file(self, path: str, **_: Any) -> str:
        return path

    def put_file(self, lpath: str, rpath: str, **_: Any) -> None:
        self.pairs.append((lpath, rpath))

    def get_file(self, rpath: str, lpath: Any, **_: Any) -> None:
        _refuse_unsafe_path(self._strip_protocol(rpath), lpath)
        self.pairs.append((lpath, rpath))

    def cp_file(self, path1: str, path2: str, **_: Any) -> None:
        self.pairs.append((self._strip_protocol(path1), self._strip_protocol(path2)))


def _unless_overridden(method: Any, original: Any, steps: Callable[..., Steps[T]]) -> Callable[..., Steps[T]]:
    """`steps` does the work of `original` beside that on other files. A subclass's method must see each file instead."""

    def call(*arguments: Any, **options: Any) -> Steps[T]:
        yield from ()
        result: T = method(*arguments, **options)
        return result

    return steps if getattr(method, "__func__", None) is original else call


def _reported(callback: Any, source: Any, target: Any, transfer: Callable[..., Steps[None]]) -> Steps[None]:
    with callback.branched(source, target) as child:
        yield from transfer(source, target, callback=child)
    callback.relative_update()


def _size_of(content: Any) -> int:
    try:
        return memoryview(content).nbytes
    except TypeError:
        return len(content) if isinstance(content, str) else UNKNOWN_SIZE


def _task_or_thread() -> object:
    task = None
    with suppress(RuntimeError):  # no event loop runs
        task = asyncio.current_task()
    return task or threading.current_thread()


class _Transaction(fsspec.transaction.Transaction):  # type: ignore[misc]
    _inner_starts: tuple[int, ...] | None = None  # the number of files before each nested block; None outside a block
    _owner: object = None

    def __enter__(self) -> Any:
        """A nested block joins the outer one, whose files the base class would drop."""
        caller = _task_or_thread()
        if self._inner_starts is None:
            self._inner_starts, self._owner = (), caller
            return super().__enter__()
        if caller is not self._owner:  # its block could end last, and discard the files of one that has succeeded
            raise InvalidError(
                "another thread or task has a transaction on this file system; "
                "give each its own, with skip_instance_cache=True"
            )
        self._inner_starts += (len(self.files),)
        return self

    def __exit__(self, kind: type[BaseException] | None, *details: object) -> None:
        if not self._inner_starts:
            super().__exit__(kind, *details)
            return
        start, self._inner_starts = self._inner_starts[-1], self._inner_starts[:-1]
        while kind is not None and len(self.files) > start:
            self.files.pop().discard()

    def complete(self, commit: bool = True) -> None:
        """No file appears unless the content of all has arrived."""
        self._inner_starts = None
        try:
            for file in self.files if commit else ():
                file.prepare()
        except BaseException:
            super().complete(commit=False)
            raise
        super().complete(commit)


class ShoalFileSystem(fsspec.AbstractFileSystem):  # type: ignore[misc]
    """The root lists the buckets. A folder exists while it holds a file, or after mkdir(). Nothing is cached.

    The options are those of shoal.connect(); `dirs` is one data directory or a list of them.
    """

    protocol = "shoal"
    transaction_type = _Transaction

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

    # Descriptions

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
            return _entry((yield from self._head(name)))
        except (NotFoundError, DeniedError) as error:  # the rights for a folder do not cover its name without a slash
            if (yield from self.client._has_folder(f"{name}/")):
                return _directory(name)
            raise (_os_error(errno.ENOENT, name) if isinstance(error, NotFoundError) else error) from None

    def _type(self, path: str) -> Steps[str | None]:
        """The base class would report a file as missing after any error."""
        name = self._strip_protocol(path)
        describe = _unless_overridden(self.info, ShoalFileSystem.info, self._describe)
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
            entries = map(_entry, self.client.list(f"{name}/", folders=folders))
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

    # Patterns

    def _split_pattern(self, path: Any) -> tuple[str, str]:
        """Splits a path after the last special part that is a stored file or folder. Only the rest can be a pattern."""
        start = name = self._strip_protocol(path)
        while fsspec.core.has_magic(start) and "/" in start:
            with suppress(InvalidError, DeniedError):
                if fsspec.core.has_magic(posixpath.basename(start)) and self.exists(start):
                    return start, name[len(start) :]
            start = posixpath.dirname(start)
        return "", name

    def _is_pattern(self, path: Any) -> bool:
        return bool(fsspec.core.has_magic(self._split_pattern(path)[1]))

    def _only_resembles_pattern(self, path: Any) -> bool:
        return isinstance(path, str) and fsspec.core.has_magic(path) and not self._is_pattern(path)

    def _doubtful_patterns(self, path: Any) -> list[str]:
        """The patterns without `*`. Libraries escape nothing, so each may be the name of a file that is yet to come."""
        rests = {name: self._split_pattern(name)[1] for name in self._names(path)}
        return [name for name, rest in rests.items() if fsspec.core.has_magic(rest) and "*" not in rest]

    def _refuse_doubtful_patterns(self, path: Any) -> None:
        """zarr clears the place of a new array with rm("run[1]"). It continues after a FileNotFoundError."""
        for name in self._doubtful_patterns(path):
            if matches := self.glob(name):
                raise NotFoundError(
                    f"{name}: no such file or folder; to select {matches[0]} and any other matches of this pattern, "
                    f"pass the result of glob({name!r})"
                )

    def _refuse_doubtful_replacement(self, path: Any, targets: Iterable[str], is_file: Callable[[str], bool]) -> None:
        if self._doubtful_patterns(path) and any(map(is_file, targets)):
            self._refuse_doubtful_patterns(path)

    def _names(self, path: Any) -> list[str]:
        names: list[str] = self._strip_protocol([path] if isinstance(path, str | os.PathLike) else list(path))
        return names

    def glob(self, path: str, maxdepth: int | None = None, **options: Any) -> Any:
        """With a stored folder "run[1]", the pattern "run[1]/*" selects its files, and not those of "run1"."""
        start, rest = self._split_pattern(path)
        if start:
            path = glob.escape(start) + rest + ("/" if path.endswith("/") else "")
        return super().glob(path, maxdepth, **options)

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **options: Any) -> list[str]:
        """rm() and cat() come here, also from a mapper or a cache. The plan of a copy is checked by its caller."""
        if "planned" not in options:
            self._refuse_doubtful_patterns(path)
        paths = self._names(path)
        found: set[str] = set()
        others = []
        for name in paths:
            if self._only_resembles_pattern(name):
                found.update(self.find(name, maxdepth, withdirs=True) if recursive else [name])
            else:
                others.append(name)
        with suppress(FileNotFoundError):
            found.update(super().expand_path(others, recursive, maxdepth, **options))
        if not found:
            raise FileNotFoundError(paths)
        return sorted(found)

    def _pair_as_name(
        self, source: str, target: Any, recursive: bool, maxdepth: int | None, is_folder: Callable[[str], bool]
    ) -> tuple[list[str], list[str]]:
        """Lists the sources and targets of a copy. The base class would choose the targets as for a pattern."""
        sources = self.expand_path(source, recursive, maxdepth)
        if not recursive or maxdepth is not None:
            sources = [name for name in sources if not self.isdir(name)]
        if not sources:
            return [], []
        is_into_folder = isinstance(target, str) and (target.endswith("/") or is_folder(target))
        return sources, fsspec.utils.other_paths(sources, target, exists=is_into_folder and not source.endswith("/"))

    # Content

    def open(
        self,
        path: str,
        mode: str = "rb",
        block_size: int | None = None,
        cache_options: Any = None,
        compression: str | None = None,
        **options: Any,
    ) -> Any:
        """The base class opens a text file by calling this method for a binary one."""
        options.pop("cache_type", None)  # so only the block cache, which calls _open() itself, passes one
        codec = fsspec.core.get_compression(self._strip_protocol(path), compression)
        if codec is None or "r" in mode or "b" not in mode:
            return super().open(path, mode, block_size, cache_options, codec, **options)
        file = super().open(path, mode, block_size, cache_options, **options)
        try:
            return CompressedFile(fsspec.compression.compr[codec](file, mode=mode[0]), file)
        except BaseException:
            file.abort()
            raise

    def _open(
        self,
        path: str,
        mode: str = "rb",
        autocommit: bool = True,
        version: str | None = None,
        block_size: int | None = None,
        raw: bool = False,
        cache_type: str | None = None,
        **_: Any,
    ) -> ReadFile | WriteFile:
        name, handle = self._file_name(path), self.client._handle
        if mode == "rb":
            file: ReadFile = (BlockCachedFile if cache_type == "none" else ReadFile)(self, name, version, raw=raw)
            file.blocksize = block_size or file.blocksize
            return file
        if mode not in ("wb", "xb", "ab"):
            raise InvalidError(f"{name}: mode {mode!r} is not supported; use r, w, x or a")
        base = None
        if mode != "wb":
            with suppress(NotFoundError):
                base = complete(self._head(name))
        if base and mode == "xb":
            raise ExistsError(f"{name}: the file exists already")
        if base and base.encryption:  # refuse it before any plain text is sent
            raise DeniedError(f"{name}: cannot append to an encrypted file; read it, and write it again as a whole")
        if_absent = mode != "wb" and not base
        if autocommit and not base:
            return WriteFile(handle, name, change_options(if_absent=if_absent))
        return StagedFile(handle, name, base=base, if_absent=if_absent, autocommit=autocommit)

    def cat_file(
        self, path: str, start: int | None = None, end: int | None = None, version: str | None = None, **_: Any
    ) -> bytes:
        return complete(self._read(path, start, end, version))

    def _read(
        self, path: str, start: int | None = None, end: int | None = None, version: str | None = None, **_: Any
    ) -> Steps[bytes]:
        name, start = self._file_name(path), start or 0
        if start < 0 or (end or 0) < 0:
            info = self.client.stat(name, version=version) if version else (yield from self._head(name))
            version, (start, end, _step) = info.version, slice(start, end).indices(info.size)
        length = None if end is None else max(0, end - start)
        return (yield from self.client._get(name, version, start, length, timeout=None, raw=False))

    def cat_ranges(
        self, paths: list[str], starts: Any, ends: Any, max_gap: None = None, on_error: str = "return", **options: Any
    ) -> list[bytes | Exception]:
        if not isinstance(paths, list):
            raise TypeError(f"paths takes a list, not {type(paths).__name__}")
        starts, ends = (limit if isinstance(limit, list | tuple) else [limit] * len(paths) for limit in (starts, ends))
        results: list[bytes | Exception] = [b""] * len(paths)
        read = _unless_overridden(self.cat_file, ShoalFileSystem.cat_file, self._read)

        def fetch(index: int, path: str, start: int | None, end: int | None) -> Steps[None]:
            try:
                results[index] = yield from read(path, start=start, end=end, **options)
            except Exception as error:
                if on_error != "return":
                    raise
                results[index] = error

        ranges = enumerate(zip(paths, starts, ends, strict=True))
        overlap([Task(str(index), 0, fetch(index, *wanted)) for index, wanted in ranges])
        return results

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", **options: Any) -> Any:
        """The base class selects the files."""
        with _planning():
            found = fsspec.AbstractFileSystem.cat(_Plan(self), path, recursive, on_error, **options)
        if not isinstance(found, dict):
            return self.cat_file(found, **options)
        start, end = options.pop("start", None), options.pop("end", None)
        options["on_error"] = "raise" if on_error == "raise" else "return"
        contents = self.cat_ranges(list(found), start, end, **options)
        pairs = zip(found, contents, strict=True)
        return {name: content for name, content in pairs if on_error == "return" or not isinstance(content, Exception)}

    def pipe(self, path: Any, value: bytes | None = None, **options: Any) -> None:
        if not isinstance(path, dict):
            super().pipe(path, value, **options)
            return
        write = _unless_overridden(self.pipe_file, ShoalFileSystem.pipe_file, self._write)
        pairs = zip(self._names(path), path.values(), strict=True)
        tasks = [Task(name, _size_of(content), write(name, content, **options)) for name, content in pairs]
        overlap(tasks)

    def pipe_file(self, path: str, value: bytes, mode: str = "overwrite", **_: Any) -> None:
        complete(self._write(path, value, mode))

    def _write(self, path: str, value: bytes, mode: str = "overwrite", **_: Any) -> Steps[None]:
        if self._intrans:
            with self.open(path, "xb" if mode == "create" else "wb") as file:
                file.write(value)
        else:
            change = change_options(if_absent=mode == "create")
            yield from self.client._put(self._file_name(path), _convert.data(value), change, None)

    def put(
        self,
        lpath: Any,
        rpath: Any,
        recursive: bool = False,
        callback: Any = fsspec.callbacks.NoOpCallback(),
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        """Directories and patterns follow the rules of Client.upload_tree(). Files that the caller names are stored."""
        plan = _Plan(self)
        fsspec.AbstractFileSystem.put(plan, lpath, rpath, recursive, maxdepth=maxdepth)
        pairs = plan.pairs
        if not (isinstance(lpath, list) and isinstance(rpath, list)):
            pairs = select_uploads(self.client._handle, lpath, pairs)
        store = _unless_overridden(self.put_file, ShoalFileSystem.put_file, self._store)
        tasks = []
        for local, name in pairs:
            steps = _reported(callback, local, name, partial(store, **options))
            tasks.append(Task(self._strip_protocol(name), _local.size_of(local), steps))
        callback.set_size(len(tasks))
        overlap(tasks)

    def put_file(
        self, lpath: str, rpath: str, callback: Any = fsspec.callbacks.NoOpCallback(), mode: str = "overwrite", **_: Any
    ) -> None:
        """Stores the file with its mode."""
        complete(self._store(lpath, rpath, callback, mode))

    def _store(self, lpath: str, rpath: str, callback: Any, mode: str = "overwrite", **_: Any) -> Steps[None]:
        if os.path.isdir(lpath):
            yield from self._put_directory(lpath, self._strip_protocol(rpath))
        elif (error := sys.exception()) and is_cleanup(error):  # only a cache uploads when a block fails
            Path(lpath).unlink(missing_ok=True)  # It would serve its partial file.
            warn_of_interruption(self._file_name(rpath), error)
        else:
            callback.set_size(os.path.getsize(lpath))
            size = yield from self._upload(lpath, self._file_name(rpath), if_absent=mode == "create")
            callback.absolute_update(size)

    def _put_directory(self, lpath: str, name: str) -> Steps[None]:
        if "/" in name and _local.is_private(_local.attributes_of(lpath)):
            yield from self.client._store_folder(lpath, f"{name}/")
        elif "/" in name:
            yield from self._make_folder(name)

    def _upload(self, lpath: str, name: str, *, if_absent: bool) -> Steps[int]:
        """Returns the size."""
        if not self._intrans:
            return (yield from self.client._upload(lpath, name, change_options(if_absent=if_absent))).size
        with open(lpath, "rb") as source, self.open(name, "xb" if if_absent else "wb") as file:
            file.attributes = _local.attributes_of(lpath)
            shutil.copyfileobj(source, file)
            return int(file.tell())

    def get(
        self,
        rpath: Any,
        lpath: Any,
        recursive: bool = False,
        callback: Any = fsspec.callbacks.NoOpCallback(),
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        """Folders and patterns follow the rules of Client.download_tree()."""
        plan = _Plan(self)
        sources, targets = rpath, lpath
        with _planning() as listed:
            if self._only_resembles_pattern(rpath):
                target = os.fspath(lpath) if isinstance(lpath, os.PathLike) else lpath
                target = make_path_posix(target) if isinstance(target, str) else target
                sources, targets = self._pair_as_name(rpath, target, recursive, maxdepth, os.path.isdir)
            fsspec.AbstractFileSystem.get(plan, sources, targets, recursive, maxdepth=maxdepth, planned=True)
            pairs = plan.pairs
            self._refuse_doubtful_replacement(rpath, (local for local, _ in pairs), os.path.isfile)
            is_pattern = isinstance(rpath, str) and self._is_pattern(rpath)
            if not isinstance(lpath, list) and (recursive or is_pattern):
                pairs, options["in_tree"] = select_downloads(self, lpath, pairs), True
        tasks = []
        for local, name in pairs:
            entry = listed.get(self._strip_protocol(name))
            fetch = _unless_overridden(self.get_file, ShoalFileSystem.get_file, partial(self._fetch, entry))
            steps = _reported(callback, name, local, partial(fetch, **options))
            path = os.path.abspath(local) if isinstance(local, str | os.PathLike) else ""
            tasks.append(Task(path, entry["size"] if entry else UNKNOWN_SIZE, steps))
        callback.set_size(len(tasks))
        overlap(tasks)

    def get_file(self, rpath: str, lpath: Any, callback: Any = fsspec.callbacks.NoOpCallback(), **options: Any) -> None:
        """The local file keeps its old content unless the whole download succeeds."""
        _refuse_unsafe_path(self._strip_protocol(rpath), lpath)
        complete(self._fetch(None, rpath, lpath, callback, **options))

    def _fetch(
        self, entry: Entry | None, rpath: str, lpath: Any, callback: Any, in_tree: bool = False, **options: Any
    ) -> Steps[None]:
        if not isinstance(lpath, str | os.PathLike) or options.get("outfile"):
            super().get_file(rpath, lpath, callback=callback, **options)
            return
        kind = entry["type"] if entry else (yield from self._type(rpath))
        if kind == "directory":
            yield from self.client._restore_folder(f"{self._strip_protocol(rpath)}/", lpath)
            return
        name = self._file_name(rpath)
        if in_tree:
            size = yield from self.client._restore_file(name, Path(lpath))
        else:
            os.makedirs(os.path.dirname(os.path.abspath(lpath)), exist_ok=True)
            size = (yield from self.client._download(name, lpath, None, timeout=None, raw=False)).size
        callback.set_size(size)
        callback.absolute_update(size)

    # Names

    def copy(
        self,
        path1: Any,
        path2: Any,
        recursive: bool = False,
        maxdepth: int | None = None,
        on_error: str | None = None,
        **options: Any,
    ) -> None:
        """Checks all pairs first, because the base class would overwrite a source that it has yet to copy."""
        plan = _Plan(self)
        sources, targets = path1, path2
        with _planning():
            if self._only_resembles_pattern(path1):
                sources, targets = self._pair_as_name(path1, path2, recursive, maxdepth, self.isdir)
            fsspec.AbstractFileSystem.copy(plan, sources, targets, recursive=recursive, maxdepth=maxdepth, planned=True)
        pairs = plan.pairs
        self._refuse_doubtful_replacement(path1, (target for _, target in pairs), self.isfile)
        _refuse_overlap(pairs, moves="moved_folders" in options)
        is_tree = bool(pairs) and recursive and isinstance(path1, str) and not self._is_pattern(path1)
        if is_tree and maxdepth is not None:
            for source, target in _folders_of(pairs, self._strip_protocol(path1)):
                complete(self._transfer_folder("shoal_copy", source, target))
        elif is_tree and "moved_folders" in options and self._rename_directory(*pairs[0]):
            return
        missing_ok = recursive if on_error is None else on_error != "raise"
        copy_file = _unless_overridden(self.cp_file, ShoalFileSystem.cp_file, self._copy)

        def copy_one(source: str, target: str) -> Steps[None]:
            with suppress(FileNotFoundError) if missing_ok else suppress():
                yield from copy_file(source, target, **options)

        overlap([Task(target, 0, copy_one(source, target)) for source, target in pairs])

    def _transfer_folder(self, function: str, source: str, target: str) -> Steps[bool]:
        """Copies or moves the name that holds a folder's mode, owner and time, if it has one and the target is new."""
        if "/" not in source or "/" not in target or (yield from self.client._has_folder(f"{target}/")):
            return False
        names = _convert.text(f"{source}/"), _convert.text(f"{target}/")
        try:
            yield from self.client._change(function, change_options(if_absent=True), *names)
        except (NotFoundError, ExistsError):
            return False
        return True

    def _rename_directory(self, source: str, target: str) -> bool:
        """Returns true if the content has moved with it, as it does in a bucket with the layout fs."""
        if source.partition("/")[0] != target.partition("/")[0] or target.startswith(f"{source}/"):
            return False
        if not self.isdir(source):
            return False
        return complete(self._transfer_folder("shoal_move", source, target)) and not self.client.exists(f"{source}/")

    def cp_file(self, path1: str, path2: str, **options: Any) -> None:
        """Copies inside the swarm."""
        complete(self._copy(self._strip_protocol(path1), self._strip_protocol(path2), **options))

    def _copy(self, source: str, target: str, moved_folders: list[str] | None = None, **_: Any) -> Steps[None]:
        """mv() passes `moved_folders`, which collects the folders that it must remove."""
        if source == target:
            return
        function = "shoal_copy" if moved_folders is None else "shoal_move"
        try:
            names = self._file_name(source), self._file_name(target)
            yield from self.client._transfer(function, *names, change_options())
        except (NotFoundError, IsADirectoryError):
            if (yield from self._type(source)) != "directory":
                raise
            if "/" in target and not (yield from self._transfer_folder("shoal_copy", source, target)):
                yield from self._make_folder(target)
            if moved_folders is not None:
                moved_folders.append(source)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:
        """Renames each file. The base class would remove a file that it has copied onto itself."""
        folders: list[str] = []
        self._refuse_doubtful_patterns(path1)
        if not recursive and isinstance(path1, str) and not self._is_pattern(path1) and self.isdir(path1):
            raise _os_error(errno.EISDIR, path1)
        self.copy(path1, path2, recursive=recursive, maxdepth=maxdepth, on_error="raise", moved_folders=folders)
        overlap([Task(folder, 0, self._remove_if_empty(folder)) for folder in folders], folders_last=True)

    def _is_empty(self, name: str) -> Steps[bool]:
        with suppress(NotFoundError):
            listing = self.client.list(f"{name}/", folders=True)
            yield
            return all(_entry(info)["name"].rstrip("/") == name for info in listing)
        return True

    def _remove_if_empty(self, name: str) -> Steps[None]:
        """An empty folder is a name that ends in a slash."""
        if "/" in name and (yield from self._is_empty(name)):
            yield from self.client._remove(f"{name}/", change_options(), missing_ok=True)

    def rm_file(self, path: str) -> None:
        complete(self._remove_file(path))

    def _remove_file(self, path: str) -> Steps[None]:
        yield from self.client._remove(self._file_name(path), change_options())

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """A bucket itself stays; rmdir() removes it."""
        with _planning() as listed:
            names = self.expand_path(path, recursive=recursive, maxdepth=maxdepth)
        if "" in names:
            raise InvalidError("the root cannot be removed; name a bucket")
        folders = [name for name in names if name in listed and listed[name]["type"] == "directory"]
        if folders and not recursive:
            raise _os_error(errno.EISDIR, folders[-1])
        overlap([Task(name, 0, self._remove(name, recursive)) for name in names], folders_last=True)

    def _remove(self, name: str, recursive: bool) -> Steps[None]:
        try:
            yield from _unless_overridden(self.rm_file, ShoalFileSystem.rm_file, self._remove_file)(name)
        except (NotFoundError, IsADirectoryError):
            if recursive:
                yield from self._remove_if_empty(name)
            elif (yield from self._type(name)) == "directory":
                raise _os_error(errno.EISDIR, name) from None
            else:
                raise

    def mkdir(self, path: str, create_parents: bool = True, **_: Any) -> None:
        """Creates a bucket or an empty folder. A file needs neither, so makedirs() does nothing."""
        name = self._strip_protocol(path)
        if "/" not in name:
            if self.exists(name):
                raise _os_error(errno.EEXIST, name)
            self.client.create_bucket(name)
        else:
            complete(self._make_folder(name))

    def _make_folder(self, name: str) -> Steps[None]:
        if not self._intrans and not (yield from self.client._has_folder(f"{name}/")):
            yield from self.client._put(f"{name}/", b"", change_options(), None)

    def rmdir(self, path: str) -> None:
        name = self._strip_protocol(path)
        if "/" not in name:
            self.client.remove_bucket(name)
        elif not complete(self._is_empty(name)):
            raise _os_error(errno.ENOTEMPTY, name)
        else:
            complete(self._remove_if_empty(name))
