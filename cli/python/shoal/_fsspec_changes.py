"""Copies, moves and removes the files and folders of the fsspec file system."""

import errno
import posixpath
from contextlib import suppress
from typing import Any

import fsspec  # type: ignore[import-not-found, import-untyped, unused-ignore]

from . import _convert
from ._fsspec_batches import Plan, unless_overridden
from ._fsspec_listing import entry_of, os_error, planning
from ._fsspec_patterns import Patterns
from ._overlap import Steps, Task, complete, overlap
from .errors import ExistsError, InvalidError, NotFoundError
from .file_info import change_options


def _refuse_overlap(pairs: list[tuple[str, str]], *, moves: bool) -> None:
    sources, targets = {source for source, _ in pairs}, set()
    for source, target in pairs:
        if target != source and target in sources:
            raise InvalidError(f"{target} is both a source and the target of {source}; choose another target")
        if moves and target in targets:
            raise InvalidError(f"{target} is the target of several sources; move them separately")
        targets.add(target)


def _folders_of(pairs: list[tuple[str, str]], top: str) -> list[tuple[str, str]]:
    """The pairs of the folders from `top` down to these files, parents first."""
    folders = set()
    for source, target in pairs:
        while source != top and "/" in source and posixpath.basename(source) == posixpath.basename(target):
            source, target = posixpath.dirname(source), posixpath.dirname(target)
            folders.add((source, target))
    return sorted(folders)


class Changes(Patterns):
    def copy(
        self,
        path1: Any,
        path2: Any,
        recursive: bool = False,
        maxdepth: int | None = None,
        on_error: str | None = None,
        **options: Any,
    ) -> None:
        """Checks all pairs first, because the base class would overwrite a source that it has yet to copy."""
        plan = Plan(self)
        sources, targets = path1, path2
        with planning():
            if self._only_resembles_pattern(path1):
                sources, targets = self._pair_as_name(path1, path2, recursive, maxdepth, self.isdir)
            fsspec.AbstractFileSystem.copy(plan, sources, targets, recursive=recursive, maxdepth=maxdepth, planned=True)
        pairs = plan.pairs
        self._refuse_doubtful_replacement(path1, (target for _, target in pairs), self.isfile)
        _refuse_overlap(pairs, moves="moved_folders" in options)
        is_tree = bool(pairs) and recursive and isinstance(path1, str) and not self._is_pattern(path1)
        if is_tree and maxdepth is not None:
            for source, target in _folders_of(pairs, self._strip_protocol(path1)):
                complete(self._transfer_folder("shoal_copy", source, target))
        elif is_tree and "moved_folders" in options and self._rename_directory(*pairs[0]):
            return
        missing_ok = recursive if on_error is None else on_error != "raise"
        copy_file = unless_overridden(self.cp_file, Changes.cp_file, self._copy)

        def copy_one(source: str, target: str) -> Steps[None]:
            with suppress(FileNotFoundError) if missing_ok else suppress():
                yield from copy_file(source, target, **options)

        overlap([Task(target, 0, copy_one(source, target)) for source, target in pairs])

    def _transfer_folder(self, function: str, source: str, target: str) -> Steps[bool]:
        """Copies or moves the name that holds a folder's mode, owner and time, if it has one and the target is new."""
        if "/" not in source or "/" not in target or (yield from self.client._has_folder(f"{target}/")):
            return False
        names = _convert.text(f"{source}/"), _convert.text(f"{target}/")
        try:
            yield from self.client._change(function, change_options(if_absent=True), *names)
        except (NotFoundError, ExistsError):
            return False
        return True

    def _rename_directory(self, source: str, target: str) -> bool:
        """Returns true if the content has moved with it, as it does in a bucket with the layout fs."""
        if source.partition("/")[0] != target.partition("/")[0] or target.startswith(f"{source}/"):
            return False
        if not self.isdir(source):
            return False
        return complete(self._transfer_folder("shoal_move", source, target)) and not self.client.exists(f"{source}/")

    def cp_file(self, path1: str, path2: str, **options: Any) -> None:
        """Copies inside the swarm."""
        complete(self._copy(self._strip_protocol(path1), self._strip_protocol(path2), **options))

    def _copy(self, source: str, target: str, moved_folders: list[str] | None = None, **_: Any) -> Steps[None]:
        """mv() passes `moved_folders`, which collects the folders that it must remove."""
        if source == target:
            return
        function = "shoal_copy" if moved_folders is None else "shoal_move"
        try:
            names = self._file_name(source), self._file_name(target)
            yield from self.client._transfer(function, *names, change_options())
        except (NotFoundError, IsADirectoryError):
            if (yield from self._type(source)) != "directory":
                raise
            if "/" in target and not (yield from self._transfer_folder("shoal_copy", source, target)):
                yield from self._make_folder(target)
            if moved_folders is not None:
                moved_folders.append(source)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **_: Any) -> None:
        """Renames each file. The base class would remove a file that it has copied onto itself."""
        folders: list[str] = []
        self._refuse_doubtful_patterns(path1)
        if not recursive and isinstance(path1, str) and not self._is_pattern(path1) and self.isdir(path1):
            raise os_error(errno.EISDIR, path1)
        self.copy(path1, path2, recursive=recursive, maxdepth=maxdepth, on_error="raise", moved_folders=folders)
        overlap([Task(folder, 0, self._remove_if_empty(folder)) for folder in folders], folders_last=True)

    def _is_empty(self, name: str) -> Steps[bool]:
        with suppress(NotFoundError):
            listing = self.client.list(f"{name}/", folders=True)
            yield
            return all(entry_of(info)["name"].rstrip("/") == name for info in listing)
        return True

    def _remove_if_empty(self, name: str) -> Steps[None]:
        """An empty folder is a name that ends in a slash."""
        if "/" in name and (yield from self._is_empty(name)):
            yield from self.client._remove(f"{name}/", change_options(), missing_ok=True)

    def rm_file(self, path: str) -> None:
        complete(self._remove_file(path))

    def _remove_file(self, path: str) -> Steps[None]:
        yield from self.client._remove(self._file_name(path), change_options())

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """A bucket itself stays; rmdir() removes it."""
        with planning() as listed:
            names = self.expand_path(path, recursive=recursive, maxdepth=maxdepth)
        if "" in names:
            raise InvalidError("the root cannot be removed; name a bucket")
        folders = [name for name in names if name in listed and listed[name]["type"] == "directory"]
        if folders and not recursive:
            raise os_error(errno.EISDIR, folders[-1])
        overlap([Task(name, 0, self._remove(name, recursive)) for name in names], folders_last=True)

    def _remove(self, name: str, recursive: bool) -> Steps[None]:
        try:
            yield from unless_overridden(self.rm_file, Changes.rm_file, self._remove_file)(name)
        except (NotFoundError, IsADirectoryError):
            if recursive:
                yield from self._remove_if_empty(name)
            elif (yield from self._type(name)) == "directory":
                raise os_error(errno.EISDIR, name) from None
            else:
                raise

    def mkdir(self, path: str, create_parents: bool = True, **_: Any) -> None:
        """Creates a bucket or an empty folder. A file needs neither, so makedirs() does nothing."""
        name = self._strip_protocol(path)
        if "/" not in name:
            if self.exists(name):
                raise os_error(errno.EEXIST, name)
            self.client.create_bucket(name)
        else:
            complete(self._make_folder(name))

    def _make_folder(self, name: str) -> Steps[None]:
        if not self._intrans and not (yield from self.client._has_folder(f"{name}/")):
            yield from self.client._put(f"{name}/", b"", change_options(), None)

    def rmdir(self, path: str) -> None:
        name = self._strip_protocol(path)
        if "/" not in name:
            self.client.remove_bucket(name)
        elif not complete(self._is_empty(name)):
            raise os_error(errno.ENOTEMPTY, name)
        else:
            complete(self._remove_if_empty(name))
