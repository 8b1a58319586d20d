"""Keeps fsspec from expanding the names that a library passes.

fsspec takes a path with `*`, `?` or `[` for a pattern, and these libraries escape nothing. zarr clears the place of a
new array with rm("run[1]", recursive=True), and a program may make the same call to remove run1. Only the caller shows
the intent. zarr calls from a thread pool, so the module that looks a method up counts as its caller.
"""

import functools
import sys
from collections.abc import Callable
from contextvars import ContextVar
from types import FrameType
from typing import Any

paths_are_literal = ContextVar("paths_are_literal", default=False)

_FORWARDING_MODULES = {"fsspec.implementations.cached", "fsspec.implementations.dirfs", "fsspec.spec"}


def _calling_module(frame: FrameType) -> str:
    while frame.f_back and frame.f_globals.get("__name__") in _FORWARDING_MODULES:
        frame = frame.f_back
    return str(frame.f_globals.get("__name__"))


def _passes_names(module: str) -> bool:
    if module == "fsspec.implementations.asyn_wrapper":  # zarr 3 wraps each file system in it
        return "zarr" in sys.modules
    return module in ("fsspec.mapping", "pyarrow.fs", "zarr.storage")


class LiteralForLibraries:
    """Decorates a method, so that `paths_are_literal` is true during the calls of those libraries."""

    def __init__(self, method: Callable[..., Any]) -> None:
        @functools.wraps(method)
        def literal(*arguments: Any, **options: Any) -> Any:
            token = paths_are_literal.set(True)
            try:
                return method(*arguments, **options)
            finally:
                paths_are_literal.reset(token)

        self._method, self._literal = method, literal

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        module = _calling_module(sys._getframe(1))
        method: Any = self._literal if _passes_names(module) else self._method
        return method.__get__(instance, owner)
