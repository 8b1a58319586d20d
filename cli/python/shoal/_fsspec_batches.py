"""Parts of fsspec's calls for many files. The base class selects the files, and _overlap keeps them in flight."""

import os
from collections.abc import Callable
from typing import Any, TypeVar


from ._fsspec_trees import Pair
from ._overlap import Steps
from .errors import InvalidError

T = TypeVar("T")


def refuse_unsafe_path(name: str, path: Any) -> None:
    """get() builds local paths from stored names, whose components may lead out of the target or onto another file."""
    if not isinstance(path, str | os.PathLike):
        return
    if {"", ".", ".."} & set(name.split("/")) & set(os.fspath(path).strip("/").split("/")):
        raise InvalidError(f"{name} has no safe local path; fetch it with get_file() to a path of your choice")


class Plan:
    """Stands in for the file system in the base class's calls for many files, and collects the files that they select."""

    def __init__(self, fs: Any) -> None:
        self._fs = fs
        self.pairs: list[Pair] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._fs, name)

    def cat_file(self, path: str, **_: Any) -> str:
        return path

    def put_file(self, lpath: str, rpath: str, **_: Any) -> None:
        self.pairs.append((lpath, rpath))

    def get_file(self, rpath: str, lpath: Any, **_: Any) -> None:
        refuse_unsafe_path(self._strip_protocol(rpath), lpath)
        self.pairs.append((lpath, rpath))

    def cp_file(self, path1: str, path2: str, **_: Any) -> None:
        self.pairs.append((self._strip_protocol(path1), self._strip_protocol(path2)))


def unless_overridden(method: Any, original: Any, steps: Callable[..., Steps[T]]) -> Callable[..., Steps[T]]:
    """`steps` does the work of `original` beside that on other files. A subclass's method must see each file instead."""

    def call(*arguments: Any, **options: Any) -> Steps[T]:
        yield from ()
        result: T = method(*arguments, **options)
        return result

    return steps if getattr(method, "__func__", None) is original else call


def reported(callback: Any, source: Any, target: Any, transfer: Callable[..., Steps[None]]) -> Steps[None]:
    with callback.branched(source, target) as child:
        yield from transfer(source, target, callback=child)
    callback.relative_update()
