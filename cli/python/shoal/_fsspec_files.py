"""The file objects of the fsspec file system."""

from contextlib import suppress
from typing import Any

from . import _abi, _convert
from ._download import BUFFER_SIZE, Download, Reader
from ._handle import Handle
from ._upload import Writer
from .errors import InvalidError, ShoalError
from .file_info import FileInfo, change_options, reporting_existence, take_info

DISCARD_TIMEOUT = 1  # seconds; the swarm also removes an abandoned upload by itself


class ReadFile(Reader):
    """It has the attributes that users of fsspec expect. A pickled copy reads the same version."""

    def __init__(self, fs: Any, path: str, version: str | None, position: int = 0) -> None:
        super().__init__(Download(fs.client._handle, path, version, length=BUFFER_SIZE))
        self.fs, self.path, self.size = fs, path, self.info.size
        self.seek(position)

    def __reduce_ex__(self, _protocol: object) -> tuple[Any, ...]:
        return ReadFile, (self.fs, self.path, self.info.version, self.tell())


class WriteFile(Writer):
    """Dropping it closes it, because the compressed files of fsspec do not close the file that they wrap."""

    def __del__(self) -> None:
        if self._op and not self._op.closed and not self._handle.inherited:
            self._wrapper_collected = False
            self.close()


class StagedFile(WriteFile):
    """The only part of a multipart upload, which stays invisible until commit(). It may follow an existing file."""

    def __init__(self, handle: Handle, name: str, *, base: FileInfo | None, if_absent: bool, autocommit: bool) -> None:
        self._op = None
        self._base, self._must_be_absent, self._autocommit = base, if_absent, autocommit
        with handle.request("shoal_upload_begin", _convert.text(name), None) as op:
            self._upload = _convert.version(take_info(op).version)
        super().__init__(handle, name, _convert.options(_abi.ChangeOptions, upload=self._upload, part=1))
        self._size = base.size if base else 0

    def _store(self, *, may_be_wrapped: bool = False) -> None:
        if self._op:
            super()._store(may_be_wrapped=may_be_wrapped)
            if self._autocommit:
                self.commit()

    def abort(self) -> None:
        was_open = self._op is not None
        super().abort()
        if was_open and self.info is None:
            self.discard()

    def commit(self) -> None:
        self._store(may_be_wrapped=True)
        if self.info is None:
            raise InvalidError(f"{self.name} was not stored, because writing it failed")
        name, base = _convert.text(self.name), self._base
        pieces = [_abi.Piece(name, _convert.version(base.version), 0, _abi.TO_END)] if base else []
        pieces.append(_abi.Piece(length=_abi.TO_END, part=1))
        options = change_options(
            if_absent=self._must_be_absent, if_version=base.version if base else None, meta=base.meta if base else None
        )
        array = (_abi.Piece * len(pieces))(*pieces)
        try:
            with reporting_existence(self._must_be_absent):
                self._handle.request("shoal_upload_complete", name, self._upload, array, len(array), options).finish()
        except ShoalError:
            self.discard()
            raise

    def discard(self) -> None:
        super().abort()
        with suppress(ShoalError):
            name = _convert.text(self.name)
            self._handle.request("shoal_upload_abort", name, self._upload, timeout=DISCARD_TIMEOUT).finish()
