"""The file objects of the fsspec file system."""

import ctypes
import io
from contextlib import suppress
from typing import Any

from . import _abi, _convert
from ._download import BUFFER_SIZE, Download, Reader
from ._failed_writes import is_called_by, is_cleanup
from ._handle import Handle, Operation
from ._overlap import complete
from ._upload import Writer
from .errors import InvalidError, PreconditionError, ShoalError
from .file_info import FileInfo, change_options, reporting_existence, take_info

DISCARD_TIMEOUT = 1  # seconds; the swarm also removes an abandoned upload by itself
BLOCK_SIZE = 1024 * 1024  # of a block cache


class ReadFile(Reader):
    """It has the attributes that users of fsspec expect. A pickled copy reads the same version."""

    download_type = Download

    def __init__(self, fs: Any, path: str, version: str | None, position: int = 0, raw: bool = False) -> None:
        self._download = self.download_type(fs.client._handle, path, version, length=BUFFER_SIZE, raw=raw)
        super().__init__(complete(self._download.describe()))
        self.fs, self.path, self.size, self.blocksize = fs, path, self.info.size, BLOCK_SIZE
        self.seek(position)

    def __reduce_ex__(self, _protocol: object) -> tuple[Any, ...]:
        return ReadFile, (self.fs, self.path, self.info.version, self.tell(), self._download._raw)


class WriteFile(Writer):
    """Dropping it closes it, as usual in fsspec."""

    _is_closed_by_owner = False

    def __init__(self, handle: Handle, name: str, options: _abi.ChangeOptions) -> None:
        super().__init__(handle, name, options)
        self._is_closed_by_owner = is_called_by("ParquetWriter.__init__")  # It drops a file only if it fails to begin.

    def _is_interrupted_by(self, error: BaseException) -> bool:
        return super()._is_interrupted_by(error) or is_cleanup(error)

    def __del__(self) -> None:
        if self._is_closed_by_owner:
            self.abort()
        elif self._op and not self._op.closed and not self._handle.inherited:
            self._ignores_close = False
            self.close()


class CompressedFile(io.BufferedIOBase):
    """A compressor does not close its file. A finalizer would then store the file, and could not raise its error."""

    def __init__(self, compressor: Any, file: WriteFile) -> None:
        self._compressor, self._file = compressor, file

    def __getattr__(self, name: str) -> Any:
        return getattr(self._compressor, name)

    def writable(self) -> bool:
        return True

    def write(self, buffer: Any) -> int:
        self._compressor.write(buffer)
        return memoryview(buffer).nbytes

    def flush(self) -> None:
        self._compressor.flush()

    def seekable(self) -> bool:
        return bool(self._compressor.seekable())

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        return int(self._compressor.seek(offset, whence))

    def tell(self) -> int:
        return int(self._compressor.tell())

    @property
    def closed(self) -> bool:
        return self._file.closed

    def close(self) -> None:
        try:
            self._compressor.close()
        except BaseException:
            self._file.abort()
            raise
        self._file.close()

    def _dealloc_warn(self, wrapper: object) -> None:
        self._file._dealloc_warn(wrapper)

    def __del__(self) -> None:
        """The finalizers of the compressor and the file follow."""


class StagedFile(WriteFile):
    """The only part of a multipart upload, which stays invisible until commit(). It may follow an existing file."""

    def __init__(self, handle: Handle, name: str, *, base: FileInfo | None, if_absent: bool, autocommit: bool) -> None:
        self._op = None
        self.attributes = _abi.Attributes()  # of a file without a base
        self._base, self._must_be_absent, self._autocommit = base, if_absent, autocommit
        with handle.request("shoal_upload_begin", _convert.text(name), None) as op:
            self._upload = _convert.version(take_info(op).version)
        super().__init__(handle, name, _convert.options(_abi.ChangeOptions, upload=self._upload, part=1))
        self._size = base.size if base else 0

    def _end(self, op: Operation) -> None:
        super()._end(op)
        if self._autocommit:
            self._complete()

    def abort(self) -> None:
        was_open = self._op is not None
        super().abort()
        if was_open and self.info is None:
            self.discard()

    def prepare(self) -> None:
        """Ends the upload of the part, or raises an error."""
        self._store(finish_wrappers=True)
        if self.info is None:
            raise InvalidError(f"{self.name} was not stored, because writing it failed")

    def commit(self) -> None:
        self.prepare()
        if not self._autocommit:
            self._complete()

    def _begin_completion(self, size: int) -> Operation:
        name = _convert.text(self.name)
        if not self._base:
            part, options = _abi.Piece(length=size, part=1), change_options(if_absent=self._must_be_absent)
            options.attributes = self.attributes
            return self._handle.request("shoal_upload_complete", name, self._upload, ctypes.byref(part), 1, options)

        version = self._base.version

        def append(file: _abi.File) -> Operation:
            if bytes(file.version).hex() != version:
                raise PreconditionError(f"{self.name} was changed during the append; open it again")
            return self._handle.request("shoal_upload_append", file, self._upload, size)

        with self._handle.request("shoal_head", name, None) as op:  # its tags may have changed meanwhile
            return op.take("shoal_file_info", _abi.File, append)

    def _complete(self) -> None:
        assert self.info
        try:
            with reporting_existence(self._must_be_absent):
                self._begin_completion(self.info.size).finish()
        except ShoalError:
            self.discard()
            raise

    def discard(self) -> None:
        super().abort()
        with suppress(ShoalError):
            name = _convert.text(self.name)
            self._handle.request("shoal_upload_abort", name, self._upload, timeout=DISCARD_TIMEOUT).finish()
