"""Decides whether a path of the fsspec file system is a name or a pattern."""

import glob
import os
import posixpath
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

import fsspec  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._fsspec_listing import Listing
from .errors import DeniedError, InvalidError, NotFoundError


class Patterns(Listing):
    def _split_pattern(self, path: Any) -> tuple[str, str]:
        """Splits a path after the last special part that is a stored file or folder. Only the rest can be a pattern."""
        start = name = self._strip_protocol(path)
        while fsspec.core.has_magic(start) and "/" in start:
            with suppress(InvalidError, DeniedError):
                if fsspec.core.has_magic(posixpath.basename(start)) and self.exists(start):
                    return start, name[len(start) :]
            start = posixpath.dirname(start)
        return "", name

    def _is_pattern(self, path: Any) -> bool:
        return bool(fsspec.core.has_magic(self._split_pattern(path)[1]))

    def _only_resembles_pattern(self, path: Any) -> bool:
        return isinstance(path, str) and fsspec.core.has_magic(path) and not self._is_pattern(path)

    def _doubtful_patterns(self, path: Any) -> list[str]:
        """The patterns without `*`. Libraries escape nothing, so each may be the name of a file that is yet to come."""
        rests = {name: self._split_pattern(name)[1] for name in self._names(path)}
        return [name for name, rest in rests.items() if fsspec.core.has_magic(rest) and "*" not in rest]

    def _refuse_doubtful_patterns(self, path: Any) -> None:
        """zarr clears the place of a new array with rm("run[1]"). It continues after a FileNotFoundError."""
        for name in self._doubtful_patterns(path):
            if matches := self.glob(name):
                raise NotFoundError(
                    f"{name}: no such file or folder; to select {matches[0]} and any other matches of this pattern, "
                    f"pass the result of glob({name!r})"
                )

    def _refuse_doubtful_replacement(self, path: Any, targets: Iterable[str], is_file: Callable[[str], bool]) -> None:
        if self._doubtful_patterns(path) and any(map(is_file, targets)):
            self._refuse_doubtful_patterns(path)

    def _names(self, path: Any) -> list[str]:
        names: list[str] = self._strip_protocol([path] if isinstance(path, str | os.PathLike) else list(path))
        return names

    def glob(self, path: str, maxdepth: int | None = None, **options: Any) -> Any:
        """With a stored folder "run[1]", the pattern "run[1]/*" selects its files, and not those of "run1"."""
        start, rest = self._split_pattern(path)
        if start:
            path = glob.escape(start) + rest + ("/" if path.endswith("/") else "")
        return super().glob(path, maxdepth, **options)

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **options: Any) -> list[str]:
        """rm() and cat() come here, also from a mapper or a cache. The plan of a copy is checked by its caller."""
        if "planned" not in options:
            self._refuse_doubtful_patterns(path)
        paths = self._names(path)
        found: set[str] = set()
        others = []
        for name in paths:
            if self._only_resembles_pattern(name):
                found.update(self.find(name, maxdepth, withdirs=True) if recursive else [name])
            else:
                others.append(name)
        with suppress(FileNotFoundError):
            found.update(super().expand_path(others, recursive, maxdepth, **options))
        if not found:
            raise FileNotFoundError(paths)
        return sorted(found)

    def _pair_as_name(
        self, source: str, target: Any, recursive: bool, maxdepth: int | None, is_folder: Callable[[str], bool]
    ) -> tuple[list[str], list[str]]:
        """Lists the sources and targets of a copy. The base class would choose the targets as for a pattern."""
        sources = self.expand_path(source, recursive, maxdepth)
        if not recursive or maxdepth is not None:
            sources = [name for name in sources if not self.isdir(name)]
        if not sources:
            return [], []
        is_into_folder = isinstance(target, str) and (target.endswith("/") or is_folder(target))
        return sources, fsspec.utils.other_paths(sources, target, exists=is_into_folder and not source.endswith("/"))
