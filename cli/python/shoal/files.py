"""The methods of a client that work on files."""

import io
import os
from collections.abc import Iterator, Sequence
from typing import Literal, Unpack, overload

from . import _abi, _convert, _local
from ._download import Download, Reader, save
from ._handle import Handle
from ._overlap import Steps, complete
from ._upload import PIECE_SIZE, Source, TextWriter, Writer, upload
from .errors import InvalidError, NotFoundError
from .file_info import (
    CopyOptions,
    Fence,
    FileInfo,
    PutOptions,
    change_options,
    copy_info,
    reporting_existence,
    take_info,
)


def _target_name(target: str, source: str) -> str:
    """Resolves a target that is a folder to the name of the source inside it."""
    return target + source.rpartition("/")[2] if _convert.text(target).endswith(b"/") else target


def _refuse_folder(name: str) -> None:
    """The commands take a name with a final slash for a folder, so they could not fetch its content by that name."""
    if _convert.text(name).endswith(b"/"):
        raise InvalidError(f"{name[:80]!r} is a folder; add the name of the file")


class Files:
    """A name is BUCKET/KEY, or a key without a slash in the bucket "default".

    A name that ends in a slash is a folder. upload() of a path, copy() and move() put the file into it.

    A change accepts conditions: `if_absent` (ExistsError), `if_version` (PreconditionError) and `fence` (StaleError).

    `timeout` limits a whole transfer, in place of the client's limits. With `raw`, a read returns the ciphertext of
    an object with server-side encryption.
    """

    _handle: Handle

    @overload
    def open(self, name: str, mode: Literal["rb"], *, version: str | None = None, raw: bool = False) -> Reader: ...

    @overload
    def open(self, name: str, mode: Literal["wb", "xb"], **options: Unpack[PutOptions]) -> Writer: ...

    @overload
    def open(
        self,
        name: str,
        mode: Literal["r", "rt"] = "r",
        *,
        version: str | None = None,
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
    ) -> io.TextIOWrapper: ...

    @overload
    def open(
        self,
        name: str,
        mode: Literal["w", "wt", "x", "xt"],
        *,
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
        **options: Unpack[PutOptions],
    ) -> TextWriter: ...

    def open(
        self,
        name: str,
        mode: str = "r",
        *,
        version: str | None = None,
        raw: bool = False,
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
        **options: Unpack[PutOptions],
    ) -> io.IOBase:
        """Opens a file like the built-in open(). Text is UTF-8 by default.

        A written file appears when it is closed, unless an exception interrupts it (see Writer). It survives the
        failure of its node only within the first 4 MiB; put() and upload() have no such limit.
        """
        if mode[:1] not in ("r", "w", "x") or mode[1:] not in ("", "t", "b"):
            raise InvalidError(f"{name}: mode {mode!r} is not supported; use r, w or x, with b for bytes")
        reads, binary = mode[0] == "r", mode[1:] == "b"
        if (options if reads else version is not None) or (binary and (encoding, errors, newline) != (None,) * 3):
            raise InvalidError(f"{name}: an option does not apply to mode {mode!r}")
        if raw and mode != "rb":
            raise InvalidError(f"{name}: raw applies only to mode 'rb'")
        if reads:
            reader = Reader(complete(Download(self._handle, name, version, raw=raw).describe()))
            return reader if binary else io.TextIOWrapper(reader, encoding or "utf-8", errors, newline)
        _refuse_folder(name)
        if mode[0] == "x":
            options["if_absent"] = True
        writer = Writer(self._handle, name, change_options(**options))
        return writer if binary else TextWriter(writer, encoding or "utf-8", errors, newline)

    def put(
        self, name: str, content: _convert.Data, *, timeout: float | None = None, **options: Unpack[PutOptions]
    ) -> FileInfo:
        """Stores bytes, or text as UTF-8, and returns when the file is durable."""
        return complete(self._put(name, _convert.data(content), change_options(**options), timeout))

    def _put(self, name: str, content: bytes, change: _abi.ChangeOptions, timeout: float | None) -> Steps[FileInfo]:
        if content:
            _refuse_folder(name)
        if len(content) > PIECE_SIZE:
            change.expected_size = len(content)
            return upload(self._handle, io.BytesIO(content), name, change, timeout)
        return self._change("shoal_put_bytes", change, _convert.text(name), content, len(content), timeout=timeout)

    def get(
        self,
        name: str,
        *,
        version: str | None = None,
        offset: int = 0,
        length: int | None = None,
        timeout: float | None = None,
        raw: bool = False,
    ) -> bytes:
        """Returns the content of a file, or `length` bytes from `offset`. It stops at the end.

        A whole file is verified. A range may be checked only by a node's checksums, which miss bytes that bad
        memory has changed. See "Reads that skip the digest" in the manual's limits.md.
        """
        return complete(self._get(name, version, offset, length, timeout, raw))

    def _get(
        self, name: str, version: str | None, offset: int, length: int | None, timeout: float | None, raw: bool
    ) -> Steps[bytes]:
        offset = _convert.integer("offset", offset, 0, _convert.INT64_MAX)
        end = _convert.INT64_MAX
        if length is not None:
            end = min(end, offset + _convert.integer("length", length))
            length = max(1, end - offset)  # C takes 0 for the rest of the file
        try:
            download = yield from Download(self._handle, name, version, offset, length, timeout, raw).describe()
        except InvalidError:
            if offset and offset > self.stat(name, version=version).size:
                return b""
            raise
        with download:
            return download.read_until(end)

    def upload(
        self,
        source: _convert.FilePath | Source,
        name: str,
        *,
        timeout: float | None = None,
        **options: Unpack[PutOptions],
    ) -> FileInfo:
        """Stores a local file with its mode and time, or the rest of any object with read().

        A seekable source survives a failover.
        """
        change = change_options(**options)
        if isinstance(source, str | os.PathLike):
            return complete(self._upload(source, name, change, timeout))
        _refuse_folder(name)
        return complete(upload(self._handle, source, name, change, timeout))

    def _upload(
        self, path: _convert.FilePath, name: str, change: _abi.ChangeOptions, timeout: float | None = None
    ) -> Steps[FileInfo]:
        with open(path, "rb") as file:
            change.attributes = _local.attributes_of(path)
            return (yield from upload(self._handle, file, _target_name(name, os.fspath(path)), change, timeout))

    def download(
        self,
        name: str,
        path: _convert.FilePath,
        *,
        version: str | None = None,
        timeout: float | None = None,
        raw: bool = False,
    ) -> FileInfo:
        """Writes a file to a local path or into a directory. The old content stays if the download fails.

        A new file gets the stored mode less the umask, and a replaced one keeps its mode.
        """
        return complete(self._download(name, path, version, timeout, raw))

    def _download(
        self, name: str, path: _convert.FilePath, version: str | None, timeout: float | None, raw: bool
    ) -> Steps[FileInfo]:
        if os.path.isdir(path) or os.fspath(path).endswith("/"):
            path = os.path.join(path, name.rpartition("/")[2])
        with (yield from Download(self._handle, name, version, timeout=timeout, raw=raw).describe()) as download:
            yield from save(self._handle, download, path)
            return download.info

    def stat(self, name: str, *, version: str | None = None) -> FileInfo:
        with self._handle.request("shoal_stat", _convert.text(name), _convert.version(version)) as op:
            return take_info(op)

    def exists(self, name: str) -> bool:
        """A folder exists if any name begins with it."""
        if _convert.text(name).endswith(b"/"):
            return complete(self._has_folder(name))
        try:
            return self.stat(name) is not None
        except NotFoundError:
            return False

    def _has_folder(self, name: str) -> Steps[bool]:
        options = _convert.options(_abi.ListOptions, folders=True, page_size=1)
        try:
            with (yield from self._handle.send("shoal_list", _convert.text(name), options)) as op:
                return op.next("shoal_file_next", _abi.File, copy_info) is not None
        except NotFoundError:
            return False

    def list(
        self, prefix: str = "", *, folders: bool = False, old_versions: bool = False, timeout: float | None = None
    ) -> Iterator[FileInfo]:
        """Yields the names of one bucket that begin with `prefix`, in order. The listing is not a snapshot.

        With `folders`, each folder below the prefix appears once in place of its files. `timeout` limits the whole
        listing, including the caller's own time.
        """
        options = _convert.options(_abi.ListOptions, folders=folders, old_versions=old_versions)
        op = self._handle.stream("shoal_list", _convert.text(prefix), options, timeout=timeout)
        return op.drain("shoal_file_next", _abi.File, copy_info)

    def remove(
        self,
        name: str,
        *,
        missing_ok: bool = False,
        purge: bool = False,
        if_version: str | None = None,
        fence: Fence | None = None,
    ) -> None:
        """Removes a file. With `purge`, the bucket keeps no old version of it."""
        change = change_options(if_version=if_version, fence=fence)
        change.purge = purge
        complete(self._remove(name, change, missing_ok=missing_ok))

    def _remove(self, name: str, change: _abi.ChangeOptions, *, missing_ok: bool = False) -> Steps[None]:
        try:
            with (yield from self._handle.send("shoal_remove", _convert.text(name), change)) as op:
                op.finish()
        except NotFoundError:
            if not missing_ok:
                raise

    def copy(self, source: str, target: str, **options: Unpack[CopyOptions]) -> FileInfo:
        """Copies a file without transferring its content."""
        return complete(self._transfer("shoal_copy", source, target, change_options(**options)))

    def move(self, source: str, target: str, **options: Unpack[CopyOptions]) -> FileInfo:
        """Renames a file, also between buckets."""
        return complete(self._transfer("shoal_move", source, target, change_options(**options)))

    def _transfer(self, function: str, source: str, target: str, change: _abi.ChangeOptions) -> Steps[FileInfo]:
        return self._change(function, change, _convert.text(source), _convert.text(_target_name(target, source)))

    def undo(self, name: str, *, version: str | None = None, if_absent: bool = False) -> FileInfo:
        """Makes the latest old version of a replaced or removed file current again, or else that version."""
        change = change_options(if_absent=if_absent)
        change.version = _convert.version(version)
        return complete(self._change("shoal_restore", change, _convert.text(name)))

    def compose(self, parts: Sequence[str], target: str, **options: Unpack[PutOptions]) -> FileInfo:
        """Concatenates stored files without transferring their content."""
        _refuse_folder(target)
        names = _convert.array(_convert.texts("parts", parts))
        change = change_options(**options)
        return complete(self._change("shoal_compose", change, _convert.text(target), names, len(names)))

    def _change(
        self, function: str, change: _abi.ChangeOptions, *arguments: object, timeout: float | None = None
    ) -> Steps[FileInfo]:
        with (yield from self._handle.send(function, *arguments, change, timeout=timeout)) as op:
            with reporting_existence(change.if_absent):
                return take_info(op)
