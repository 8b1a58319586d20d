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
from typing import TYPE_CHECKING, Any, Protocol, Self

from . import _abi, _convert
from ._handle import Handle, Operation
from ._overlap import Steps
from ._wrappers import Wrappers, tar_stream_exists
from .errors import ClosedError, InvalidError, ShoalError
from .file_info import FileInfo, copy_info, reporting_existence, take_info

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer

PIECE_SIZE = 1024 * 1024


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


def _send(op: Operation, source: Source) -> Steps[FileInfo | None]:
    """Returns None if the upload must be rewound."""
    while piece := _read(op.handle, source):
        if not _write(op, piece):
            return None
    if op.call("shoal_write_end") == _abi.REWIND:
        return None
    yield
    return op.next("shoal_file_info", _abi.File, copy_info)


def upload(
    handle: Handle, source: Source, name: str, options: _abi.ChangeOptions, timeout: float | None
) -> Steps[FileInfo]:
    file: Any = source
    options.rewindable = hasattr(file, "seekable") and file.seekable()
    start = file.tell() if options.rewindable else 0
    op = handle.stream("shoal_put", _convert.text(name), options, timeout=timeout)
    with op, reporting_existence(options.if_absent):
        while (info := (yield from _send(op, source))) is None:
            file.seek(start)
        return info


def _current_exceptions() -> list[BaseException]:
    """The exceptions that are propagating or being handled."""
    errors: list[BaseException] = []
    error = sys.exception()
    while error is not None and error not in errors:
        errors.append(error)
        error = error.__context__
    return errors


def is_successful_exit(error: BaseException | None) -> bool:
    return isinstance(error, SystemExit) and error.code in (None, 0)


def leaves_block(error: BaseException) -> bool:
    """Whether a `with` statement is calling __exit__ for this exception. The io classes do not pass that to close()."""
    frame = error.__traceback__.tb_frame if error.__traceback__ else None
    return frame is not None and dis.opname[frame.f_code.co_code[frame.f_lasti]] == "WITH_EXCEPT_START"


def warn_of_interruption(name: str, error: BaseException) -> None:
    message = f"{name} was not stored, because it was closed during a {type(error).__name__}"
    warnings.warn(message, RuntimeWarning, stacklevel=3)


class Writer(io.BufferedIOBase):
    """A binary file that appears atomically when it is closed; `info` then describes it.

    An exception that leaves a `with` block of the open file, or of its wrapper, abandons it. So do abort(), a failed
    write and garbage collection.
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
        self._write_error: BaseException | None = None
        self._blocks = 0  # the `with` blocks that are in progress
        self._wrappers = Wrappers()
        self._seems_closed = False  # to wrappers, whose close did not end the upload
        self._ignores_close = False  # the next one comes from a wrapper that is being collected
        self._earlier_exceptions = _current_exceptions()
        self._mutex = threading.RLock()
        encoded = _convert.text(name)
        if handle.lib.shoal_check_name(encoded, len(encoded), None) != 0:  # the node would report it only later
            raise InvalidError(
                f"{name[:80]!r} is not a valid name; use BUCKET/KEY, with a bucket of lowercase letters, digits, '.' "
                "and '-', and a key of at most 1024 bytes"
            )
        self._op = handle.stream("shoal_put", encoded, options)
        self.flush()

    def _usable(self) -> Operation:
        if self._op is None:
            raise ClosedError(f"{self.name}: the file is closed")
        self._handle.check()
        if self._wrappers.lost_data:
            self._fail("the garbage collector closed a wrapper, which can lose buffered data")
        if isinstance(self._write_error, ShoalError):
            raise self._write_error  # TextIOWrapper closes after a failed flush, where sys.exception() is not set
        if self._write_error and self._write_error is sys.exception():
            raise self._write_error  # a wrapper's last write must not hide the cause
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
        self._wrappers.note_write(sys._getframe().f_back)
        return self._append(buffer)

    def _append(self, buffer: "ReadableBuffer") -> int:
        op = self._usable()
        try:
            content = memoryview(buffer)
            content = content.cast("B") if content.c_contiguous and content.nbytes else memoryview(content.tobytes())
            with self._mutex, reporting_existence(self._if_absent):
                for at in range(0, max(1, len(content)), PIECE_SIZE):
                    _write(op, content[at : at + PIECE_SIZE].tobytes())
                self._size += len(content)
            return len(content)
        except BaseException as error:  # an unknown part was written
            self._write_error = error
            self._fail("a write failed")
            raise

    def flush(self) -> None:
        """Keeps an idle upload alive. It does not make the file appear."""
        self._wrappers.note_use("flush")
        if self._op:
            self._append(b"")

    def tell(self) -> int:
        self._wrappers.note_use("tell")
        return self._size

    def seekable(self) -> bool:
        self._wrappers.note_use("seekable")
        return False

    def writable(self) -> bool:
        self._wrappers.note_use("writable")
        return True

    @property
    def read(self) -> Any:  # type: ignore[override]
        self._wrappers.note_use("read")
        return super().read

    @property
    def closed(self) -> bool:
        self._wrappers.note_use("closed")
        return self._op is None or self._seems_closed

    def _new_exception(self) -> BaseException | None:
        error = sys.exception()
        return None if is_successful_exit(error) or error in self._earlier_exceptions else error

    def _is_interrupted_by(self, error: BaseException) -> bool:
        return leaves_block(error)

    def close(self) -> None:
        """Stores the file, and returns when it is durable.

        During an exception inside the file's `with` block, the end of that block stores or abandons it.
        """
        self._seems_closed = True
        if self._op is None or self._ignores_close:
            self._ignores_close = False
            return
        if (error := self._new_exception()) is None:
            self._store(finish_wrappers=self._blocks > 0 or tar_stream_exists())
        elif self._is_interrupted_by(error):
            self._abandon()
            if not self._failure:  # the caller may go on to handle the exception
                warn_of_interruption(self.name, error)
        elif not self._blocks:
            self._store(finish_wrappers=False)

    def _store(self, *, finish_wrappers: bool) -> None:
        self._seems_closed = False
        try:
            if self._op and finish_wrappers:
                self._wrappers.finish(self)
            if self._op:
                self._end(self._usable())
        finally:
            self.abort()

    def _end(self, op: Operation) -> None:
        with self._mutex, reporting_existence(self._if_absent):
            op.call("shoal_write_end")
            self.info = take_info(op)

    def _abandon(self) -> None:
        """If an enclosing block ends normally, it must raise an error."""
        if self._blocks:
            self._fail("an exception interrupted its writer")
        else:
            self.abort()

    def abort(self) -> None:
        """Closes the file without storing it."""
        op, self._op = self._op, None
        self._earlier_exceptions = []
        if op:
            op.close()

    def __enter__(self) -> Self:
        super().__enter__()
        self._blocks += 1
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._blocks = max(0, self._blocks - 1)
        if kind is None:
            self._store(finish_wrappers=True)
        else:
            self._abandon()

    def __del__(self) -> None:
        unfinished = self._op is not None and (self._failure is None or self._wrappers.lost_data)
        self._abandon()
        if unfinished:
            message = f"{self.name} was not stored, because it was never closed; use `with`, close() or abort()"
            warnings.warn(message, ResourceWarning, stacklevel=2, source=self)

    def _dealloc_warn(self, wrapper: object) -> None:
        """The wrappers of the io module call this before they close the file during garbage collection."""
        self._ignores_close = True
        self._wrappers.lost_data |= isinstance(wrapper, io.BufferedWriter) and gc.is_finalized(wrapper)


class TextWriter(io.TextIOWrapper):
    """A text file that is stored, or not, under the same rules as a Writer."""

    def __init__(self, writer: Writer, encoding: str, errors: str | None, newline: str | None) -> None:
        self._writer = writer
        codec = codecs.lookup(encoding).name
        if codec in ("utf-16", "utf-32"):  # the base class writes their byte order mark only to a seekable file
            writer.write("".encode(codec))
            encoding = f"{codec}-{'le' if sys.byteorder == 'little' else 'be'}"
        super().__init__(writer, encoding, errors, newline)

    def _flush_last(self) -> None:
        """The base class would store the file even if the flush failed."""
        try:
            if not self._writer.closed:
                self.flush()
        except BaseException:
            self._writer.abort()
            raise

    def close(self) -> None:
        self._flush_last()
        self._writer.close()

    def abort(self) -> None:
        """Closes the file without storing it."""
        self._writer.abort()

    def __enter__(self) -> Self:
        self._writer.__enter__()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None:
            self._flush_last()
        self._writer.__exit__(kind)

    def __del__(self) -> None:
        self._writer.__del__()
