"""Recognizes a library that closes a file only to clean up after an error.

A program's own close() always stores its file. pandas, pyarrow and fsspec's caches also close one whose writing has
failed, which would replace a good file with a partial one. Only the stack shows the difference.
"""

import itertools
import sys
from collections.abc import Iterator
from types import FrameType

from ._upload import is_successful_exit, leaves_block

_WRITERS = {"pandas", "pyarrow"}
_PACKAGES = {*_WRITERS, "fsspec", "shoal"}


def _package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_own_exit_stack(frame: FrameType) -> bool:
    """Whether a library has called this frame of contextlib. A program's callback is the program's own call."""
    caller = frame.f_back
    while caller and _package(caller) == "contextlib":
        caller = caller.f_back
    return caller is not None and _package(caller) in _PACKAGES


def _stack() -> Iterator[FrameType]:
    """Omits the frames of contextlib that only close a library's files, or end a `with` block."""
    callee = sys._getframe()
    while frame := callee.f_back:
        is_relay = _package(frame) == "contextlib" and (
            callee.f_code.co_name == "__exit__" or _is_own_exit_stack(frame)
        )
        if not is_relay:
            yield frame
        callee = frame


def is_called_by(method: str) -> bool:
    """Whether that method of a library has made this call, without any code of the program in between."""
    frames = itertools.takewhile(lambda frame: _package(frame) in _PACKAGES, _stack())
    return any(frame.f_code.co_qualname == method for frame in frames)


def is_cleanup(error: BaseException | None) -> bool:
    """Whether only libraries lie between this call and the handler of the error, which is theirs or a `with` block."""
    if error is None or error.__traceback__ is None or is_successful_exit(error):
        return False
    handler = error.__traceback__.tb_frame
    first = next((frame for frame in _stack() if frame is handler or _package(frame) not in _PACKAGES), None)
    return first is handler and (_package(handler) in _WRITERS or leaves_block(error))
