"""Reads a file through `blockcache::`.

The block cache of fsspec does not know which version a block is from, and counts a block before it has arrived. So it
only chooses the path. The blocks are in a file beside that path, each behind a digest that also covers its version. A
block that is outdated, torn or missing is fetched again, so readers of any versions can share that file without locks.
"""

import hashlib
import os
from contextlib import suppress
from typing import Any

from ._download import Download
from ._fsspec_files import ReadFile

DIGEST_SIZE = hashlib.sha256().digest_size


class _BlockDownload(Download):
    _fd: int | None = None
    _block, _block_start = memoryview(b""), 0  # the one that was read last

    def cache_in(self, path: str, block_size: int) -> None:
        self._fd, self._block_size = os.open(path, os.O_RDWR | os.O_CREAT, 0o666), block_size

    def _digest(self, start: int, block: bytes | memoryview) -> bytes:
        digest = hashlib.sha256(f"{self.name} {self.info.version} {self._raw} {start}\n".encode())
        digest.update(block)
        return digest.digest()

    def _fetch(self, start: int, size: int) -> bytes:
        position, self._position = self._position, start
        try:
            pieces = []
            while part := super()._read(start + size - self._position):
                pieces.append(part)
            return b"".join(pieces)
        finally:
            self._position = position

    def _load(self, fd: int, index: int) -> memoryview:
        start, offset = index * self._block_size, index * (DIGEST_SIZE + self._block_size)
        size = min(self._block_size, self.info.size - start)
        record = memoryview(os.pread(fd, DIGEST_SIZE + size, offset))
        digest, cached = record[:DIGEST_SIZE], record[DIGEST_SIZE:]
        if len(cached) == size and digest == self._digest(start, cached):
            return cached
        block = self._fetch(start, size)
        with suppress(OSError):  # a full disk only prevents caching
            os.pwritev(fd, [self._digest(start, block), block], offset)
        return memoryview(block)

    def _read(self, limit: int) -> memoryview:
        if self._fd is None or self._position >= self.info.size:
            return super()._read(limit)
        self._check()
        index, skipped = divmod(self._position, self._block_size)
        if not self._block or self._block_start != self._position - skipped:
            self._block, self._block_start = self._load(self._fd, index), self._position - skipped
        part = self._block[skipped:][:limit]
        self._position += len(part)
        return part

    def close(self) -> None:
        fd, self._fd = self._fd, None
        if fd is not None:
            os.close(fd)
        super().close()


class BlockCachedFile(ReadFile):
    """It has the attributes that the block cache of fsspec uses."""

    download_type = _BlockDownload
    _download: _BlockDownload
    _fetch_range = None

    def __init__(self, fs: Any, path: str, version: str | None, raw: bool = False) -> None:
        super().__init__(fs, path, version, raw=raw)
        self.size = 0  # until it has its cache, so that fsspec creates no file

    def __setattr__(self, name: str, value: Any) -> None:
        if name == "cache":
            with suppress(FileNotFoundError):  # fsspec could take it for a complete copy of this version
                os.unlink(value.location)
            self._download.cache_in(f"{value.location}.blocks", self.blocksize)
            self.size = self.info.size
        elif name != "close":  # the replacement would count the blocks of fsspec
            super().__setattr__(name, value)
