"""The methods of a client that work on files."""

import io
import os
from collections.abc import Iterator
from typing import BinaryIO, Literal, Unpack, overload

from . import _abi, _convert
from ._download import Download, Reader, save
from ._handle import Handle
from ._upload import PIECE_SIZE, TextWriter, Writer, upload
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
    """

    _handle: Handle

    @overload
    def open(self, name: str, mode: Literal["rb"], *, version: str | None = None) -> Reader: ...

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
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
        **options: Unpack[PutOptions],
    ) -> io.IOBase:
        """Opens a file like the built-in open(). Text is UTF-8 by default.

        A written file appears at the end of its `with` block, or without one when it is closed. It survives the
        failure of its node only within the first 4 MiB; put() and upload() have no such limit.
        """
        if mode[:1] not in ("r", "w", "x") or mode[1:] not in ("", "t", "b"):
            raise InvalidError(f"{name}: mode {mode!r} is not supported; use r, w or x, with b for bytes")
        reads, binary = mode[0] == "r", mode[1:] == "b"
        if (options if reads else version is not None) or (binary and (encoding, errors, newline) != (None,) * 3):
            raise InvalidError(f"{name}: an option does not apply to mode {mode!r}")
        if reads:
            reader = Reader(Download(self._handle, name, version))
            return reader if binary else io.TextIOWrapper(reader, encoding or "utf-8", errors, newline)
        _refuse_folder(name)
        if mode[0] == "x":
            options["if_absent"] = True
        writer = Writer(self._handle, name, change_options(**options))
        return writer if binary else TextWriter(writer, encoding or "utf-8", errors, newline)

    def put(self, name: str, content: _convert.Data, **options: Unpack[PutOptions]) -> FileInfo:
        """Stores bytes, or text as UTF-8, and returns when the file is durable."""
        content, change = _convert.data(content), change_options(**options)
        if content:
            _refuse_folder(name)
        if len(content) > PIECE_SIZE:
            change.expected_size = len(content)
            return upload(self._handle, io.BytesIO(content), name, change)
        return self._change("shoal_put_bytes", change, _convert.text(name), content, len(content))

    def get(self, name: str, *, version: str | None = None) -> bytes:
        """Returns the verified content of a file."""
        with Download(self._handle, name, version) as download:
            return download.readall()

    def upload(self, source: _convert.FilePath | BinaryIO, name: str, **options: Unpack[PutOptions]) -> FileInfo:
        """Stores a local file, or the rest of a binary stream. A seekable source is read again if the node fails."""
        if not isinstance(source, str | os.PathLike):
            _refuse_folder(name)
            return upload(self._handle, source, name, change_options(**options))
        with open(source, "rb") as file:
            return upload(self._handle, file, _target_name(name, os.fspath(source)), change_options(**options))

    def download(self, name: str, path: _convert.FilePath, *, version: str | None = None) -> FileInfo:
        """Writes a file to a local path, which keeps its old content unless the whole download succeeds."""
        with Download(self._handle, name, version) as download:
            save(download, path)
            return download.info

    def stat(self, name: str, *, version: str | None = None) -> FileInfo:
        with self._handle.request("shoal_stat", _convert.text(name), _convert.version(version)) as op:
            return take_info(op)

    def exists(self, name: str) -> bool:
        try:
            self.stat(name)
        except NotFoundError:
            return False
        return True

    def list(self, prefix: str = "", *, folders: bool = False, old_versions: bool = False) -> Iterator[FileInfo]:
        """Yields the names of one bucket that begin with `prefix`, in order. The listing is not a snapshot.

        With `folders`, each folder below the prefix appears once in place of its files.
        """
        options = _convert.options(_abi.ListOptions, folders=folders, old_versions=old_versions)
        op = self._handle.start("shoal_list", _convert.text(prefix), options)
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
        try:
            self._handle.request("shoal_remove", _convert.text(name), change).finish()
        except NotFoundError:
            if not missing_ok:
                raise

    def copy(self, source: str, target: str, **options: Unpack[CopyOptions]) -> FileInfo:
        """Copies a file without transferring its content."""
        target = _target_name(target, source)
        return self._change("shoal_copy", change_options(**options), _convert.text(source), _convert.text(target))

    def move(self, source: str, target: str, **options: Unpack[CopyOptions]) -> FileInfo:
        """Renames a file, also between buckets."""
        target = _target_name(target, source)
        return self._change("shoal_move", change_options(**options), _convert.text(source), _convert.text(target))

    def _change(self, function: str, change: _abi.ChangeOptions, *arguments: object) -> FileInfo:
        with self._handle.request(function, *arguments, change) as op, reporting_existence(change.if_absent):
            return take_info(op)
