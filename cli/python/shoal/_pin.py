"""Keeps the version of an open file readable.

A node keeps a version for the requests that are reading it, but finds it for a new request only while the bucket has
it. A reader therefore holds an unread request for the whole file, and turns to it if the version is dropped.
"""

import ctypes
import tempfile

from ._handle import Operation

PINS_MAX = 256  # of one client, so that most of a node's pins remain for the others
MEMORY_MAX = 1024 * 1024
READ_SIZE = 128 * 1024


def next_piece(op: Operation) -> bytes:
    """Returns no bytes after the end of a download, which is then verified."""
    address, size = ctypes.c_void_p(), ctypes.c_size_t()
    pieces: list[bytes] = []
    op.call("shoal_read", address, size, then=lambda: pieces.append(ctypes.string_at(address, size.value)))
    return b"".join(pieces)


class Pin:
    """Serves any range from a request for a whole file. It saves the bytes that it has passed."""

    def __init__(self, op: Operation, size: int) -> None:
        self._op, self._size = op, size
        self._saved = tempfile.SpooledTemporaryFile(MEMORY_MAX)
        self._received = 0

    def read(self, offset: int) -> bytes:
        """Returns some bytes. An exception may lose a piece, so the pin must then be closed."""
        self._saved.seek(self._received)
        while self._received <= offset and (piece := next_piece(self._op)):
            self._received += self._saved.write(piece)
            if self._received == self._size:  # verify the digest now, because the caller need not read again
                next_piece(self._op)
        self._saved.seek(offset)
        return self._saved.read(READ_SIZE)

    def close(self) -> None:
        self._op.close()
        self._op.handle.pins.discard(self._op)
        self._saved.close()
