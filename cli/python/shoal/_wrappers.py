"""Saves the data that a wrapper still buffers when the `with` block of its file ends.

Python gives a file no reference to its wrappers, so only the garbage collector can find them, which is slow. A file
therefore notes the signs of a wrapper that was left open, and searches only then.
"""

import gc
import inspect
import io
import sys
import weakref
from contextlib import suppress
from types import FrameType
from typing import Any

# Their classes write their last bytes when they are closed. They are given by name, because Python may lack some.
_ARCHIVE_MODULES = {"bz2", "compression.zstd._zstdfile", "gzip", "lzma", "tarfile", "zipfile", "shoal._fsspec_files"}
# The constructors of TextIOWrapper and BufferedWriter make these calls.
_BUFFER_CREATIONS = {("writable", "seekable"), ("writable", "tell")}
_UNSHARED_REFERENCES = 3  # to f_locals: from its frame, one variable and the argument of getrefcount()


def _is_archive(wrapper: object) -> bool:
    return any(base.__module__ in _ARCHIVE_MODULES and "close" in vars(base) for base in type(wrapper).__mro__)


def _is_open(wrapper: Any) -> bool:
    try:
        return not wrapper.closed
    except AttributeError:  # a ZipFile
        return getattr(wrapper, "fp", None) is not None
    except ValueError:  # it is detached
        return False


def _finish(file: object, seen: list[object]) -> None:
    holders = gc.get_referrers(file)
    if attributes := [holder for holder in holders if type(holder) is dict]:
        holders += gc.get_referrers(*attributes)
    for wrapper in holders:
        is_buffer = issubclass(type(wrapper), io.TextIOWrapper | io.BufferedWriter)
        if not (is_buffer or _is_archive(wrapper)) or wrapper in seen or not _is_open(wrapper):
            continue
        seen.append(wrapper)
        if not isinstance(wrapper, io.TextIOWrapper):
            _finish(wrapper, seen)
        if not is_buffer:
            wrapper.close()
            continue
        with suppress(ValueError, RuntimeError):  # the file has recorded the failure, or this wrapper is closing it
            wrapper.flush()


def _variables_of(frame: FrameType) -> list[object]:
    """Before Python 3.13, a function's frame keeps f_locals as a copy, whose values would outlive a later `del`."""
    variables, code = frame.f_locals, frame.f_code
    values = list(variables.values())
    is_copy = isinstance(variables, dict) and code.co_flags & inspect.CO_OPTIMIZED
    if is_copy and sys.getrefcount(variables) == _UNSHARED_REFERENCES:  # locals() returns the same dictionary
        for name in code.co_varnames + code.co_cellvars + code.co_freevars:
            variables.pop(name, None)
    return values


class Wrappers:
    """The signs that the standard library's wrappers leave on one file."""

    def __init__(self) -> None:
        self._last_use = ""
        self._has_buffer = False
        self._is_flushed = True
        self.lost_data = False  # the collector closes the wrappers in a reference cycle in any order
        self._has_output = False  # since the last compressor was created, which may hold all of its own
        self._archives: weakref.WeakSet[Any] = weakref.WeakSet()

    def note_use(self, attribute: str) -> None:
        self._has_buffer |= (self._last_use, attribute) in _BUFFER_CREATIONS
        self._last_use = attribute
        if attribute == "read":  # the constructors of BZ2File and LZMAFile look it up
            self._has_output = False
        if attribute in ("flush", "closed"):  # a buffer reads `closed` for each write
            self._is_flushed = attribute == "flush"

    def note_write(self, caller: FrameType | None) -> None:
        self._has_output = True
        if caller is None or caller.f_globals.get("__name__") not in _ARCHIVE_MODULES:
            return
        if _is_archive(archive := caller.f_locals.get("self")):
            self._archives.add(archive)
            self.lost_data |= gc.is_finalized(archive)

    def note_variables(self, caller: FrameType | None) -> None:
        """A streaming TarFile leaves no sign before its first block is full."""
        variables = _variables_of(caller) if caller else []
        self._archives.update(value for value in variables if type(value).__name__ == "TarFile")

    def finish(self, file: object) -> None:
        """Flushes or closes the wrappers that were left open, the outermost first."""
        if (self._has_buffer and not self._is_flushed) or not self._has_output or any(map(_is_open, self._archives)):
            _finish(file, [])
