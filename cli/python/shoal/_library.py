"""Finds and loads libshoal."""

import ctypes
import functools
import os
import re
import shutil
import sysconfig
from collections.abc import Iterator
from pathlib import Path

from . import _abi
from .errors import BY_STATUS, LibraryError, ShoalError

SONAME = "libshoal.so.0"
RELEASE_MIN = "0.10.0"  # the release of this package, because an earlier library may return shorter structs
REMEDY = (
    f"install the package libshoal0 {RELEASE_MIN} or later ('cmake --build build/release --target package' in Shoal's "
    f"source builds it), or set SHOAL_LIBRARY to the path of {SONAME}"
)


def _candidates() -> Iterator[str]:
    if chosen := os.environ.get("SHOAL_LIBRARY"):
        yield chosen
        return
    if (bundled := Path(__file__).with_name(SONAME)).exists():
        yield str(bundled)
    yield SONAME
    folders, prefixes = [], [Path("/usr/local")]
    if program := shutil.which("shoal"):
        folders.append(Path(program).resolve().parent)
        prefixes.insert(0, folders[0].parent)
    multiarch = sysconfig.get_config_var("MULTIARCH") or ""
    folders += [prefix / lib for prefix in prefixes for lib in ("lib", f"lib/{multiarch}", "lib64")]
    yield from dict.fromkeys(str(folder / SONAME) for folder in folders if os.path.exists(folder / SONAME))


def _numbers(release: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", release)[:3]]


def _bind(path: str) -> ctypes.CDLL:
    lib = ctypes.CDLL(path)
    lib.shoal_release.restype = ctypes.c_char_p
    release = lib.shoal_release().decode()
    if _numbers(release) < _numbers(RELEASE_MIN):
        raise OSError(f"{path}: release {release} is too old")
    for name, (result, *arguments) in _abi.FUNCTIONS.items():
        function = getattr(lib, name)
        function.restype, function.argtypes = result, arguments
    return lib


@functools.cache
def library() -> ctypes.CDLL:
    """Returns the first usable library. Loading is deferred so that importing the package never fails."""
    causes = []
    for path in _candidates():
        try:
            return _bind(path)
        except (OSError, AttributeError) as cause:
            causes.append(str(cause))
    raise LibraryError(f"cannot load libshoal: {'; '.join(causes)}; {REMEDY}")


def error_of(status: int, message: bytes) -> ShoalError:
    lib = library()
    error = BY_STATUS.get(lib.shoal_status_name(status).decode(), ShoalError)(message.decode(errors="replace"))
    error.transient = lib.shoal_status_is_transient(status)
    return error
