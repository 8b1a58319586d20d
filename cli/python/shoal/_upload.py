"""Stores a file from a stream."""

import codecs
import ctypes
import io
import sys
import threading
from typing import TYPE_CHECKING, BinaryIO

from . import _abi, _convert
from ._handle import Handle, Operation
from .errors import ClosedError, InvalidError
from .file_info import FileInfo, copy_info, reporting_existence, take_info

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

PIECE_SIZE = 1024 * 1024


def _write(op: Operation, piece: bytes) -> bool:
    """Returns false if the upload must be rewound."""
    written = ctypes.c_size_t()
    while (status := op.attempt("shoal_write", piece, len(piece), written)) == _abi.PENDING:
        piece = piece[written.value :]
    return status != _abi.REWIND


def _send(op: Operation, source: BinaryIO) -> FileInfo | None:
    """Returns None if the upload must be rewound."""
    while (piece := source.read(PIECE_SIZE)) != b"":
        if not isinstance(piece, bytes):
            raise TypeError(f"the source returned {type(piece).__name__}; open it in binary, blocking mode")
        if not _write(op, piece):
            return None
    if op.call("shoal_write_end") == _abi.REWIND:
        return None
    return op.next("shoal_file_info", _abi.File, copy_info)


def upload(handle: Handle, source: BinaryIO, name: str, options: _abi.ChangeOptions) -> FileInfo:
    options.rewindable = source.seekable()
    start = source.tell() if options.rewindable else 0
    with handle.start("shoal_put", _convert.text(name), options) as op, reporting_existence(options.if_absent):
        while (info := _send(op, source)) is None:
            source.seek(start)
        return info


class Writer(io.BufferedIOBase):
    """A binary file that appears atomically when it is closed; `info` then describes it.

    Nothing is stored after abort(), a failed write, an exception that leaves the `with` block, or garbage collection.
    """

    mode = "wb"

    def __init__(self, handle: Handle, name: str, options: _abi.ChangeOptions) -> None:
        self._op: Operation | None = None
        self.name = name
        self.info: FileInfo | None = None
        self._handle = handle
        self._if_absent = options.if_absent
        self._size = 0
        self._failed = self._collected = False
        self._mutex = threading.RLock()
        encoded = _convert.text(name)
        if handle.lib.shoal_check_name(encoded, len(encoded), None) != 0:  # the node would report it only later
            raise InvalidError(
                f"{name[:80]!r} is not a valid name; use BUCKET/KEY, with a bucket of lowercase letters, digits, '.' "
                "and '-', and a key of at most 1024 bytes"
            )
        self._op = handle.start("shoal_put", encoded, options)
        self.write(b"")

    def _usable(self) -> Operation:
        if self._op is None:
            raise ClosedError(f"{self.name}: the file is closed")
        self._handle.check()
        if self._failed:
            raise InvalidError(f"{self.name}: the file was not stored, because a write failed; open it again")
        return self._op

    def write(self, buffer: "ReadableBuffer") -> int:
        op = self._usable()
        try:
            content = memoryview(buffer)
            content = content.cast("B") if content.c_contiguous and content.nbytes else memoryview(content.tobytes())
            with self._mutex, reporting_existence(self._if_absent):
                for at in range(0, max(1, len(content)), PIECE_SIZE):
                    _write(op, content[at : at + PIECE_SIZE].tobytes())
                self._size += len(content)
            return len(content)
        except BaseException:  # an unknown part was written
            self._failed = True
            op.close()
            raise

    def flush(self) -> None:
        """Sends buffered bytes, which keeps an idle upload alive. It does not make the file appear."""
        if self._op:
            self.write(b"")

    def tell(self) -> int:
        return self._size

    def writable(self) -> bool:
        return True

    def close(self) -> None:
        """Stores the file, and returns when it is durable."""
        if self._op is None or self._collected:
            return self.abort()
        try:
            op = self._usable()
            with self._mutex, reporting_existence(self._if_absent):
                op.call("shoal_write_end")
                self.info = take_info(op)
        finally:
            self.abort()

    def abort(self) -> None:
        """Closes the file without storing it."""
        op, self._op = self._op, None
        if op:
            op.close()
        super().close()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None:
            self.close()
        else:
            self.abort()

    def __del__(self) -> None:
        self.abort()

    def _dealloc_warn(self, _wrapper: object) -> None:
        """The wrappers of the io module call this before they close the file during garbage collection."""
        self._collected = True


class TextWriter(io.TextIOWrapper):
    """A text file that is stored, or not, under the same rules as a Writer."""

    def __init__(self, writer: Writer, encoding: str, errors: str | None, newline: str | None) -> None:
        self._writer = writer
        codec = codecs.lookup(encoding).name
        if codec in ("utf-16", "utf-32"):  # the base class writes their byte order mark only to a seekable file
            writer.write("".encode(codec))
            encoding = f"{codec}-{'le' if sys.byteorder == 'little' else 'be'}"
        super().__init__(writer, encoding, errors, newline)

    def close(self) -> None:
        """The base class would store the file even if the flush failed."""
        if self.closed:
            return
        try:
            self.flush()
            self._writer.close()
        finally:
            self.abort()

    def abort(self) -> None:
        """Closes the file without storing it."""
        self._writer.abort()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None:
            self.close()
        else:
            self.abort()

    def __del__(self) -> None:
        self.abort()
