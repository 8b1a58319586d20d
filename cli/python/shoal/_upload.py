"""Stores a file from a stream."""

import codecs
import ctypes
import dis
import functools
import gc
import io
import sys
import threading
import time
import warnings
from contextlib import suppress
from types import FrameType
from typing import TYPE_CHECKING, Any, Protocol, Self

from . import _abi, _convert
from ._handle import Handle, Operation
from .errors import ClosedError, InvalidError
from .file_info import FileInfo, copy_info, reporting_existence, take_info

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

PIECE_SIZE = 1024 * 1024

# These write their last bytes when they are closed. They are given by name, because Python may lack their modules.
_ARCHIVES = {
    "bz2.BZ2File",
    "compression.zstd._zstdfile.ZstdFile",
    "gzip.GzipFile",
    "lzma.LZMAFile",
    "tarfile.TarFile",
    "tarfile._Stream",
    "zipfile.ZipFile",
    "zipfile._ZipWriteFile",
}
_COLLECTED = "the garbage collector closed a wrapper, which can lose buffered data"


class Source(Protocol):
    def read(self, size: int, /) -> "ReadableBuffer": ...


def _write(op: Operation, piece: bytes) -> bool:
    """Returns false if the upload must be rewound."""
    written, began = ctypes.c_size_t(), time.monotonic()
    while (status := op.attempt("shoal_write", piece, len(piece), written)) == _abi.PENDING:
        if written.value:
            piece, began = piece[written.value :], time.monotonic()
        op.pause(began)
    return status != _abi.REWIND


def _read(handle: Handle, source: Source) -> bytes:
    read = functools.partial(source.read, PIECE_SIZE)
    piece = read() if isinstance(source, io.BytesIO) else handle.offload(read)
    if not isinstance(piece, bytes | bytearray | memoryview):
        raise TypeError(f"the source returned {type(piece).__name__}; open it in binary, blocking mode")
    return bytes(piece)


def _send(op: Operation, source: Source) -> FileInfo | None:
    """Returns None if the upload must be rewound."""
    while piece := _read(op.handle, source):
        if not _write(op, piece):
            return None
    if op.call("shoal_write_end") == _abi.REWIND:
        return None
    return op.next("shoal_file_info", _abi.File, copy_info)


def upload(handle: Handle, source: Source, name: str, options: _abi.ChangeOptions, timeout: float | None) -> FileInfo:
    file: Any = source
    options.rewindable = hasattr(file, "seekable") and file.seekable()
    start = file.tell() if options.rewindable else 0
    op = handle.stream("shoal_put", _convert.text(name), options, timeout=timeout)
    with op, reporting_existence(options.if_absent):
        while (info := _send(op, source)) is None:
            file.seek(start)
        return info


def _instruction(frame: FrameType) -> str:
    return dis.opname[frame.f_code.co_code[frame.f_lasti]]


def _leaves_block(error: BaseException | None) -> bool:
    """Whether a `with` statement is calling __exit__ for this exception. The io classes do not pass that to close()."""
    frame = error.__traceback__.tb_frame if error and error.__traceback__ else None
    return frame is not None and _instruction(frame) == "WITH_EXCEPT_START"


def _finish_wrappers(file: object, seen: list[object]) -> None:
    """Flushes or closes the standard library's wrappers of the file, the outermost first. It searches the heap."""
    holders = gc.get_referrers(file)
    if attributes := [holder for holder in holders if type(holder) is dict]:
        holders += gc.get_referrers(*attributes)
    for wrapper in holders:
        is_archive = any(f"{base.__module__}.{base.__name__}" in _ARCHIVES for base in type(wrapper).__mro__)
        is_buffer = issubclass(type(wrapper), io.TextIOWrapper | io.BufferedWriter)
        if not (is_archive or is_buffer) or any(wrapper is other for other in seen):
            continue
        seen.append(wrapper)
        with suppress(ValueError):  # it is detached
            if getattr(wrapper, "closed", False):
                continue
        if not isinstance(wrapper, io.TextIOWrapper):
            _finish_wrappers(wrapper, seen)
        if is_archive:
            wrapper.close()
        else:
            with suppress(ValueError):  # it is closed, or the file has recorded the failure
                wrapper.flush()


def _is_collecting(frame: FrameType | None) -> bool:
    """Whether the frame closes an object of a reference cycle. The collector closes those in any order."""
    return frame is not None and frame.f_code.co_name == "close" and gc.is_finalized(frame.f_locals.get("self"))


class Writer(io.BufferedIOBase):
    """A binary file that appears atomically at the end of its `with` block; `info` then describes it.

    Outside a block, close() stores it. Nothing is stored after abort(), a failed write, an exception that leaves a
    `with` block of the file or of its wrapper, or garbage collection.
    """

    mode = "wb"

    def __init__(self, handle: Handle, name: str, options: _abi.ChangeOptions) -> None:
        self._op: Operation | None = None
        self.name = name
        self.info: FileInfo | None = None
        self._handle = handle
        self._if_absent = options.if_absent
        self._size = 0
        self._failure: str | None = None
        self._blocks = 0  # the `with` blocks that are in progress
        self._own_references = 0  # those of the `with` statement, or of a TextWriter that needs no flush
        self._closed = self._wrapper_collected = False
        self._handled = sys.exception()  # a file may be written while an earlier exception is handled
        self._mutex = threading.RLock()
        encoded = _convert.text(name)
        if handle.lib.shoal_check_name(encoded, len(encoded), None) != 0:  # the node would report it only later
            raise InvalidError(
                f"{name[:80]!r} is not a valid name; use BUCKET/KEY, with a bucket of lowercase letters, digits, '.' "
                "and '-', and a key of at most 1024 bytes"
            )
        self._op = handle.stream("shoal_put", encoded, options)
        self.write(b"")

    def _usable(self) -> Operation:
        if self._op is None or self._closed:
            raise ClosedError(f"{self.name}: the file is closed")
        self._handle.check()
        if self._failure:
            raise InvalidError(f"{self.name}: the file was not stored, because {self._failure}; open it again")
        return self._op

    def _fail(self, cause: str) -> None:
        self._failure = self._failure or cause
        if self._op:
            self._op.close()

    def write(self, buffer: "ReadableBuffer") -> int:
        if self.info and memoryview(buffer).nbytes:  # a finalizer would swallow the exception
            message = f"{self.name} was stored without data that arrived later; close its writer before the file"
            warnings.warn(message, RuntimeWarning, stacklevel=2)
        if _is_collecting(sys._getframe().f_back):
            self._fail(_COLLECTED)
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
            self._fail("a write failed")
            raise

    def flush(self) -> None:
        """Sends buffered bytes, which keeps an idle upload alive. It does not make the file appear."""
        if not self._closed:
            self.write(b"")

    def tell(self) -> int:
        return self._size

    def writable(self) -> bool:
        return True

    @property
    def closed(self) -> bool:
        return self._closed

    def close(self) -> None:
        """Stores the file, and returns when it is durable. In a `with` block, the end of the block does that."""
        collected, self._wrapper_collected = self._wrapper_collected, False
        error = sys.exception()
        if error is not self._handled and _leaves_block(error):
            self._interrupt()
        elif self._blocks or collected:
            self._closed = True
        else:
            self._store()

    def _store(self, *, may_be_wrapped: bool = False) -> None:
        if self._op is None:
            return
        self._closed = False
        try:
            if may_be_wrapped:
                _finish_wrappers(self, [])
            op = self._usable()
            with self._mutex, reporting_existence(self._if_absent):
                op.call("shoal_write_end")
                self.info = take_info(op)
        finally:
            self.abort()

    def _interrupt(self) -> None:
        """If an enclosing block ends normally, it must raise an error."""
        if self._blocks:
            self._fail("an exception interrupted its writer")
            self._closed = True
        else:
            self.abort()

    def abort(self) -> None:
        """Closes the file without storing it."""
        op, self._op = self._op, None
        self._closed, self._handled = True, None
        if op:
            op.close()

    def __enter__(self) -> Self:
        super().__enter__()
        if not self._blocks:  # the statement keeps the bound method __exit__
            self._own_references = int(_instruction(sys._getframe(1)) == "BEFORE_WITH")
        self._blocks += 1
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._blocks = max(0, self._blocks - 1)
        if kind is not None:
            self._interrupt()
        elif self._blocks:
            self._closed = True
        else:
            # There is no wrapper to search for if the variables of the caller account for all references.
            unshared = object()
            references = sys.getrefcount(self) - sys.getrefcount(unshared) - self._own_references
            variables = list(map(id, list(sys._getframe(1).f_locals.values()))).count(id(self))
            self._store(may_be_wrapped=references > variables)

    def __del__(self) -> None:
        unfinished = self._op is not None and self._failure in (None, _COLLECTED)
        self._interrupt()
        if unfinished:
            message = f"{self.name} was not stored, because it was never closed; use `with`, close() or abort()"
            warnings.warn(message, ResourceWarning, stacklevel=2, source=self)

    def _dealloc_warn(self, wrapper: object) -> None:
        """The wrappers of the io module call this before they close the file during garbage collection."""
        self._wrapper_collected = True
        if isinstance(wrapper, io.BufferedWriter) and gc.is_finalized(wrapper):  # see _is_collecting()
            self._fail(_COLLECTED)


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
        try:
            if not self._writer.closed:
                self.flush()
        except BaseException:
            self._writer._interrupt()
            raise
        self._writer.close()

    def abort(self) -> None:
        """Closes the file without storing it."""
        self._writer.abort()

    def __enter__(self) -> Self:
        self._writer.__enter__()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None:
            return self._writer.__exit__(kind)
        # `buffer` and `_writer` refer to the file. If it was closed first, text may be pending.
        self._writer._own_references = 0 if self._writer.closed else 2
        try:
            self.close()
        except BaseException as error:
            self._writer.__exit__(type(error))
            raise
        self._writer.__exit__(None)

    def __del__(self) -> None:
        self._writer.__del__()
