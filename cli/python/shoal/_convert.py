"""Converts arguments for C. ctypes alone would end a string at a NUL, and wrap an integer that is out of range."""

import ctypes
import math
import operator
import os
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TypeVar

from . import _abi
from .errors import InvalidError

Data = bytes | bytearray | memoryview | str
FilePath = str | os.PathLike[str]
Options = TypeVar("Options", bound=ctypes.Structure)

INT64_MIN, INT64_MAX = -(2**63), 2**63 - 1


def _without_nul(encoded: bytes) -> bytes:
    if b"\0" in encoded:
        raise InvalidError(f"{encoded[:80]!r} contains a NUL character")
    return encoded


def text(value: str) -> bytes:
    if not isinstance(value, str):
        raise TypeError(f"expected str, not {type(value).__name__}")
    try:
        return _without_nul(value.encode())
    except UnicodeEncodeError:
        raise InvalidError(f"{value[:80]!r} cannot be encoded as UTF-8") from None


def optional_text(value: str | None) -> bytes | None:
    return None if value is None else text(value)


def texts(name: str, values: Sequence[str]) -> list[bytes]:
    if isinstance(values, str):
        raise TypeError(f"{name} takes a list of strings, not a str")
    return [text(value) for value in values]


def secret(value: str) -> bytes:
    """As text(), but the error does not quote the value."""
    try:
        return text(value)
    except InvalidError:
        raise InvalidError("the secret contains a NUL or another invalid character") from None


def path(value: FilePath) -> bytes:
    return _without_nul(os.fsencode(value))


def array(values: Sequence[bytes]) -> "ctypes.Array[ctypes.c_char_p]":
    return (ctypes.c_char_p * len(values))(*values)


def data(value: Data) -> bytes:
    if isinstance(value, bytes):
        return value
    return value.encode() if isinstance(value, str) else memoryview(value).tobytes()


def integer(name: str, value: int, least: int = 0, most: int = _abi.FOREVER) -> int:
    if not least <= operator.index(value) <= most:
        raise InvalidError(f"{name} is {value}, but must be from {least} to {most}")
    return operator.index(value)


def positive(name: str, value: int | None) -> int:
    """C takes 0 for an absent option, so an explicit 0 is refused instead of being ignored."""
    return 0 if value is None else integer(name, value, 1)


def int64(name: str, value: int) -> int:
    return integer(name, value, INT64_MIN, INT64_MAX)


def bounds(least: int | None, most: int | None) -> dict[str, int]:
    return {
        "bounded": least is not None or most is not None,
        "least": INT64_MIN if least is None else int64("least", least),
        "most": INT64_MAX if most is None else int64("most", most),
    }


def wait_ms(name: str, seconds: float | None) -> int:
    """None means no limit."""
    if seconds is not None and not seconds >= 0:
        raise InvalidError(f"{name} is {seconds}, but must be 0 or more seconds")
    return _abi.FOREVER if seconds is None else math.ceil(min(seconds * 1000, _abi.FOREVER))


def option_ms(name: str, seconds: float | None) -> int:
    """None means the library's default."""
    return 0 if seconds is None else max(1, wait_ms(name, seconds))


def version(value: str | None) -> _abi.Version:
    if value is None:
        return _abi.Version()
    try:
        decoded = bytes.fromhex(value)
    except ValueError:
        decoded = b""
    if len(decoded) != ctypes.sizeof(_abi.Version) or not any(decoded):
        raise InvalidError(f"{value!r} is not a version; use the 32 hexadecimal digits of FileInfo.version")
    return _abi.Version.from_buffer_copy(decoded)


def options(struct: type[Options], **members: object) -> Options:
    return struct(size=ctypes.sizeof(struct), **members)


def date(milliseconds: int) -> datetime | None:
    return datetime.fromtimestamp(milliseconds / 1000, UTC) if milliseconds else None


def decode(value: bytes) -> str:
    return value.decode(errors="replace")
