"""Reads one version of a file."""

import io
import operator
import os
import secrets
import stat
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Self

from . import _abi, _convert, _local
from ._handle import Handle, Operation
from ._overlap import Steps
from ._pin import MEMORY_MAX, PINS_MAX, Pin, next_piece
from .errors import ClosedError, CorruptError, InvalidError, NotFoundError, StaleError, UnavailableError
from .file_info import FileInfo, copy_info, take_info

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

BUFFER_SIZE = 32 * 1024
SHARED_FLUSH_MAX = 16 * 1024 * 1024
STREAM_AFTER = 4 * 1024 * 1024  # the library's window, which is how far a request without an end runs ahead


class Download(io.RawIOBase):
    """Requests the bytes that a read needs, or as many as have been read in sequence if that is more.

    The first request is for `length` bytes at `offset`, and `timeout` limits it. All others are for the same version.
    Run describe() before any other method.
    """

    mode = "rb"

    def __init__(
        self,
        handle: Handle,
        name: str,
        version: str | None,
        offset: int = 0,
        length: int | None = None,
        timeout: float | None = None,
        raw: bool = False,
    ) -> None:
        self._op: Operation | None = None
        self._pin: Pin | None = None
        self._reads_pin = False
        self._raw = raw
        self.name = name
        self._handle = handle
        self._position = offset
        self._piece = memoryview(b"")  # the bytes that were received last
        self._received = offset  # the offset of the end of that piece
        self._run_start = offset  # where the sequential reads began
        # All bytes so far, while they come in ranges. The last request needs them to verify the file's digest.
        self._prefix: list[bytes] | None = [] if offset == 0 and length else None
        self._corruption: CorruptError | None = None
        self._end = offset + length if length else _convert.INT64_MAX  # of the current request
        self._op = self._start(version, length, timeout=timeout)

    def describe(self) -> Steps[Self]:
        """Sets `info` and `permissions`."""
        assert self._op
        try:
            yield
            self.info, self.permissions = self._op.take(
                "shoal_file_info", _abi.File, lambda file: (copy_info(file), _local.permissions_of(file))
            )
        except BaseException:
            self._stop()
            raise
        self._end = min(self._end, self.info.size)
        return self

    def _start(
        self, version: str | None, length: int | None, *, timeout: float | None = None, **members: object
    ) -> Operation:
        members.update(version=_convert.version(version), offset=self._position, length=length or 0, raw=self._raw)
        options = _convert.options(_abi.GetOptions, **members)
        return self._handle.stream("shoal_get", _convert.text(self.name), options, timeout=timeout)

    def pin(self) -> None:
        """Keeps the version readable until close(), if the node can. It must precede the first read."""
        assert self._op and self._position == 0
        if self._end == self.info.size <= MEMORY_MAX:  # all of it is under way
            self._pin, self._op, self._reads_pin = Pin(self._op, self.info.size), None, True
            return
        if len(self._handle.pins) >= PINS_MAX:
            return
        op = self._start(self.info.version, None, window=1)
        self._handle.pins.add(op)
        self._pin = Pin(op, self.info.size)
        try:
            take_info(op)
        except (NotFoundError, UnavailableError):  # the version is gone, or the node has too many pins
            self._unpin()

    def _unpin(self) -> None:
        pin, self._pin, self._reads_pin = self._pin, None, False
        if pin:
            pin.close()

    def _stop(self) -> None:
        op, self._op = self._op, None
        if op:
            op.close()

    def _request(self, wanted: int) -> Operation:
        run = self._position - self._run_start
        length = max(run, wanted + BUFFER_SIZE if wanted > BUFFER_SIZE else wanted)  # a Reader then fills its buffer
        streams = run + (0 if self._prefix is None else wanted) >= STREAM_AFTER
        self._end = self.info.size if streams else min(self._position + length, self.info.size)
        if self._end < self.info.size:
            self._op = self._start(self.info.version, length)
            return self._op
        prefix, self._prefix = self._prefix, None
        self._op = self._start(self.info.version, None, resume=bool(prefix))
        for piece in prefix or ():
            self._op.call("shoal_get_have", piece, len(piece))
        return self._op

    def _receive(self, wanted: int) -> None:
        if self._corruption:
            raise self._corruption
        if not self._reads_pin:
            try:
                return self._receive_range(wanted)
            except (NotFoundError, StaleError):
                if not self._pin:
                    raise
            self._stop()
        self._receive_pinned()

    def _receive_pinned(self) -> None:
        assert self._pin
        self._reads_pin, self._prefix = True, None
        try:
            piece = self._require(self._pin.read(self._position))
        except BaseException:
            self._unpin()
            raise
        self._piece, self._received = memoryview(piece), self._position + len(piece)

    def _require(self, piece: bytes) -> bytes:
        if not piece:
            raise CorruptError(f"{self.name}: the content ended after {self._position} of {self.info.size} bytes")
        return piece

    def _receive_range(self, wanted: int) -> None:
        if self._position != self._received:
            self._stop()
            self._piece, self._prefix = memoryview(b""), [] if self._position == 0 else None
            self._received = self._run_start = self._position
        op = self._op or self._request(wanted)
        piece = self._require(next_piece(op))
        end = self._position + len(piece)
        if end == self._end:  # verify the digest now, because the caller need not read again
            next_piece(op)
            self._stop()
        self._piece, self._received = memoryview(piece), end
        if self._prefix is not None and self._end <= 2 * STREAM_AFTER + BUFFER_SIZE:
            self._prefix.append(piece)
        else:
            self._prefix = None

    def _check(self) -> None:
        if self.closed:
            raise ClosedError(f"{self.name}: the file is closed")
        self._handle.check()

    def _read(self, limit: int) -> memoryview:
        self._check()
        if self._position >= self.info.size or limit == 0:
            return memoryview(b"")
        if not 0 < self._received - self._position <= len(self._piece):
            try:
                self._receive(limit)
            except BaseException as error:
                self._stop()
                if isinstance(error, CorruptError):  # a request from an offset would not verify the digest
                    self._corruption = error
                raise
        part = self._piece[len(self._piece) - (self._received - self._position) :][:limit]
        self._position += len(part)
        return part

    def readinto(self, buffer: "WriteableBuffer") -> int:
        target = memoryview(buffer).cast("B")
        part = self._read(len(target))
        target[: len(part)] = part
        return len(part)

    def pieces(self, end: int = _convert.INT64_MAX) -> Iterator[memoryview]:
        while part := self._read(end - self._position):
            yield part

    def read_until(self, end: int) -> bytes:
        content = io.BytesIO()
        content.writelines(self.pieces(end))
        return content.getvalue()

    def readall(self) -> bytes:
        if not self._piece and self._end < self.info.size:  # the library verifies a whole file faster than its rest
            self._stop()
        return self.read_until(_convert.INT64_MAX)

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        self._check()
        origin = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: self.info.size}.get(whence)
        if origin is None:
            raise InvalidError(f"{self.name}: whence is {whence}, but must be 0, 1 or 2")
        self._position = _convert.integer("the position", origin + operator.index(offset), 0, _convert.INT64_MAX)
        return self._position

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def close(self) -> None:
        self._stop()
        self._unpin()
        super().close()


class _StoredName(str):
    """polars opens the name of a BufferedReader as a local path if that exists, unless the name is false."""

    def __bool__(self) -> bool:
        return False


class Reader(io.BufferedReader):
    """A seekable binary file. All its bytes come from the version that `info` describes."""

    def __init__(self, download: Download) -> None:
        super().__init__(download, BUFFER_SIZE)
        self.info: FileInfo = download.info
        download.pin()

    @property
    def name(self) -> str:
        name: str = super().name
        return _StoredName(name) if os.path.exists(name) else name


def _inherit(fd: int, old_path: str, permissions: int | None) -> None:
    """Gives a new file the owner of the one that it replaces, and its permissions unless there are others."""
    old = os.stat(old_path)
    if permissions is None:
        permissions = _local.attributes_of(old_path).mode & 0o777
    for user in old.st_uid, -1:  # only root can give a file away
        with suppress(OSError):
            os.fchown(fd, user, old.st_gid)
    if os.fstat(fd).st_gid != old.st_gid:  # another group gets only what the old one and all others had alike
        common = permissions & permissions >> 3 & stat.S_IRWXO
        permissions = permissions & stat.S_IRWXU | common << 3 | common
    os.fchmod(fd, permissions)


def save(handle: Handle, download: Download, path: _convert.FilePath, *, restores_mode: bool = False) -> Steps[None]:
    """Replaces a regular file only with complete and durable content. Writes into anything else, such as a pipe.

    A new file gets the stored permissions less the umask. A replaced one keeps its own, unless `restores_mode` is set.
    """
    try:
        mode = os.stat(path).st_mode
    except FileNotFoundError:
        mode = None
    if mode is not None and not stat.S_ISREG(mode):
        with open(path, "wb") as device:
            device.writelines(download.pieces())
        return
    target = os.path.realpath(path)
    _local.refuse_data_directory(handle, os.path.dirname(target))
    temporary = os.path.join(os.path.dirname(target), f".shoal-{secrets.token_hex(8)}")
    stored = 0o666 if download.permissions is None else download.permissions
    permissions = stored if mode is None else 0o600
    try:
        with open(temporary, "xb", opener=lambda name, flags: os.open(name, flags, permissions)) as file:
            if mode is not None:
                _inherit(file.fileno(), target, download.permissions if restores_mode else None)
            file.writelines(download.pieces())
            file.flush()
            if mode is None and download.info.size <= SHARED_FLUSH_MAX:  # A replacement holds its space twice.
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)  # It starts the write.
                yield  # The files in flight then share a commit of the file system's journal.
            handle.offload(lambda: os.fsync(file.fileno()))
        os.replace(temporary, target)
    except BaseException:
        with suppress(OSError):
            os.unlink(temporary)
        raise
