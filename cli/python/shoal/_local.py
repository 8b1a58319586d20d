"""The rules of the commands for local files and directories, from libshoal."""

import ctypes
import os
import posixpath
import stat
import warnings
from collections.abc import Callable
from typing import Self

from . import _abi, _convert
from ._handle import Handle
from ._library import error_of, library
from .errors import InvalidError

IGNORE_FILE = ".shoalignore"

_NOTICES = {
    _abi.TREE_SECRET: "holds a secret of Shoal",
    _abi.TREE_NODE: "the data directory of a Shoal node",
    _abi.TREE_SYNC_STATE: "the state of a two-way sync",
}


def _check(status: int) -> None:
    if status:
        raise error_of(status, library().shoal_error())


def _encode(path: _convert.FilePath) -> bytes:
    if b"\0" in (encoded := os.fsencode(path)):
        raise InvalidError(f"{encoded[:80]!r} contains a NUL character")
    return encoded


def attributes_of(path: _convert.FilePath) -> _abi.Attributes:
    """Returns the mode and the time for a put. A pipe or a device has none."""
    attributes = _abi.Attributes()
    if os.path.isfile(path) or os.path.isdir(path):
        _check(library().shoal_local_attributes(_encode(path), attributes))
    return attributes


def size_of(path: _convert.FilePath) -> int:
    """An error is left to the transfer."""
    try:
        return os.path.getsize(path)
    except OSError:
        return 0


def permissions_of(stored: _abi.File) -> int | None:
    permissions: int = library().shoal_local_permissions(stored.attributes)
    return None if permissions < 0 else permissions


def is_private(directory: _abi.Attributes) -> bool:
    """Whether a directory's mode protects its files. Only then is its folder worth a name of its own."""
    everyone = stat.S_IRGRP | stat.S_IXGRP | stat.S_IROTH | stat.S_IXOTH
    return bool(directory.mode & everyone != everyone)


def make_directory(path: _convert.FilePath, permissions: int | None) -> None:
    """The directory gets its permissions before it has any content, so its owner keeps all rights."""
    os.makedirs(path, 0o777 if permissions is None else stat.S_IRWXU, exist_ok=True)
    status = os.stat(path)
    if permissions is not None and os.geteuid() in (0, status.st_uid):
        os.chmod(path, stat.S_IMODE(status.st_mode) & ~0o777 | permissions | stat.S_IRWXU)


def refuse_data_directory(handle: Handle, directory: _convert.FilePath) -> None:
    _check(handle.call("shoal_check_local_directory", _encode(directory)))


class Tree:
    """Decides which paths a copy from or to a local directory leaves out. Paths are relative, and "" is the root."""

    def __init__(self, handle: Handle, root: _convert.FilePath, *, ignore: bool = True) -> None:
        self._root, self._ignores, self._lib = os.fspath(root), ignore, handle.lib
        self._pointer = ctypes.c_void_p()
        self._directories = {"": _abi.TREE_TAKEN}
        _check(handle.call("shoal_tree_open", _encode(root), ignore, self._pointer))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._lib.shoal_tree_close(self._pointer)

    def _judge(self, path: str, is_directory: bool) -> int:
        if is_directory and path in self._directories:
            return self._directories[path]
        if (above := self._judge(posixpath.dirname(path), True)) != _abi.TREE_TAKEN:
            return above
        verdict = ctypes.c_int()
        _check(self._lib.shoal_tree_judge(self._pointer, _encode(path), is_directory, verdict))
        if is_directory:
            self._directories[path] = verdict.value
        if notice := _NOTICES.get(verdict.value):
            warnings.warn(f"{os.path.join(self._root, path)}: {notice}: left out", RuntimeWarning, stacklevel=1)
        return verdict.value

    def takes(self, path: str, *, is_directory: bool) -> bool:
        return self._judge(path, is_directory) == _abi.TREE_TAKEN

    def review(self) -> None:
        """Ends the scan of an upload. It fails if a rule was evidently meant for a path that is taken."""
        _check(self._lib.shoal_tree_review(self._pointer))

    def select_downloads(self, paths: dict[str, bool], fetch: Callable[[str], bytes]) -> set[str]:
        """Returns the paths to write. `paths` tells for each whether it is a directory; `fetch` reads a stored one."""
        rules = [path for path, is_directory in paths.items() if not is_directory and self._is_rules(path)]
        for path in sorted(rules, key=len):  # The rules of a directory may exclude those below it.
            if self.takes(posixpath.dirname(path), is_directory=True):
                text = fetch(path)
                try:
                    _check(self._lib.shoal_tree_add_rules(self._pointer, _encode(path), text, len(text)))
                except InvalidError as mistake:  # It was made on another machine.
                    warnings.warn(f"{mistake}: left out", RuntimeWarning, stacklevel=1)

        verdicts = {path: self._judge(path, is_directory) for path, is_directory in paths.items()}
        if _abi.TREE_NODE in verdicts.values():
            raise InvalidError(f"the copy would write into a node's data directory in {self._root}; choose another one")
        return {path for path, verdict in verdicts.items() if verdict == _abi.TREE_TAKEN}

    def _is_rules(self, path: str) -> bool:
        return self._ignores and posixpath.basename(path) == IGNORE_FILE
