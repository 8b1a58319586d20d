"""The fsspec file system for shoal://BUCKET/KEY. It needs the package fsspec.

This module reads and writes content. Its base classes list, select and change names.
"""

import os
import shutil
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import fsspec  # type: ignore[import-not-found, import-untyped, unused-ignore]
from fsspec.implementations.local import make_path_posix  # type: ignore[import-not-found, import-untyped, unused-ignore]

from . import _convert, _local
from ._block_cache import BlockCachedFile
from ._failed_writes import is_cleanup
from ._fsspec_batches import Plan, refuse_unsafe_path, reported, unless_overridden
from ._fsspec_changes import Changes
from ._fsspec_files import CompressedFile, ReadFile, StagedFile, WriteFile
from ._fsspec_listing import Entry, planning
from ._fsspec_transaction import Transaction
from ._fsspec_trees import select_downloads, select_uploads
from ._overlap import UNKNOWN_SIZE, Steps, Task, complete, overlap
from ._upload import warn_of_interruption
from .errors import DeniedError, ExistsError, InvalidError, NotFoundError
from .file_info import change_options


def _size_of(content: Any) -> int:
    try:
        return memoryview(content).nbytes
    except TypeError:
        return len(content) if isinstance(content, str) else UNKNOWN_SIZE


class ShoalFileSystem(Changes):
    """The root lists the buckets. A folder exists while it holds a file, or after mkdir(). Nothing is cached.

    The options are those of shoal.connect(); `dirs` is one data directory or a list of them.
    """

    transaction_type = Transaction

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
        read = unless_overridden(self.cat_file, ShoalFileSystem.cat_file, self._read)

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
        with planning():
            found = fsspec.AbstractFileSystem.cat(Plan(self), path, recursive, on_error, **options)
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
        write = unless_overridden(self.pipe_file, ShoalFileSystem.pipe_file, self._write)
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
        plan = Plan(self)
        fsspec.AbstractFileSystem.put(plan, lpath, rpath, recursive, maxdepth=maxdepth)
        pairs = plan.pairs
        if not (isinstance(lpath, list) and isinstance(rpath, list)):
            pairs = select_uploads(self.client._handle, lpath, pairs)
        store = unless_overridden(self.put_file, ShoalFileSystem.put_file, self._store)
        tasks = []
        for local, name in pairs:
            steps = reported(callback, local, name, partial(store, **options))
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
        plan = Plan(self)
        sources, targets = rpath, lpath
        with planning() as listed:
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
            fetch = unless_overridden(self.get_file, ShoalFileSystem.get_file, partial(self._fetch, entry))
            steps = reported(callback, name, local, partial(fetch, **options))
            path = os.path.abspath(local) if isinstance(local, str | os.PathLike) else ""
            tasks.append(Task(path, entry["size"] if entry else UNKNOWN_SIZE, steps))
        callback.set_size(len(tasks))
        overlap(tasks)

    def get_file(self, rpath: str, lpath: Any, callback: Any = fsspec.callbacks.NoOpCallback(), **options: Any) -> None:
        """The local file keeps its old content unless the whole download succeeds."""
        refuse_unsafe_path(self._strip_protocol(rpath), lpath)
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
