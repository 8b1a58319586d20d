"""Applies the rules for local trees to the pairs of paths that fsspec has planned for put() and get()."""

import os
import re
from typing import Any

from fsspec.implementations.local import make_path_posix  # type: ignore[import-not-found, import-untyped, unused-ignore]

from ._handle import Handle
from ._local import Tree

Pair = tuple[str, str]  # a local path, and a stored name


def _root_of(source: Any) -> str | None:
    """Returns the directory whose content a source selects, or None if it names one file."""
    path = os.path.normpath(make_path_posix(os.fspath(source)))
    if os.path.lexists(path):
        return path if os.path.isdir(path) else None
    return os.path.dirname(re.split(r"[*?[]", path, maxsplit=1)[0])


def _relative(path: str, root: str) -> str | None:
    relative = os.path.relpath(path, root)
    if relative.partition("/")[0] == "..":
        return None
    return "" if relative == "." else relative


def select_uploads(handle: Handle, sources: Any, pairs: list[Pair]) -> list[Pair]:
    roots = set(map(_root_of, [sources] if isinstance(sources, str | os.PathLike) else sources))
    left_out = set()
    for root in filter(None, roots):
        with Tree(handle, root) as tree:
            for local, _ in pairs:
                path = _relative(local, root)
                if path is not None and not tree.takes(path, is_directory=os.path.isdir(local)):
                    left_out.add(local)
            tree.review()
    return [pair for pair in pairs if pair[0] not in left_out]


def select_downloads(fs: Any, target: Any, pairs: list[Pair]) -> list[Pair]:
    """The target is the root of the tree, unless it is the new name of a single file. It keeps its own mode."""
    root = os.path.normpath(make_path_posix(os.fspath(target)))
    found = {path: (local, name) for local, name in pairs if (path := _relative(local, root)) is not None}
    if not found or ("" in found and not fs.isdir(found[""][1])):
        return pairs
    parents = {os.path.dirname(path) for path in found}
    paths = {path: path in parents or fs.isdir(name) for path, (_, name) in found.items()}
    with Tree(fs.client._handle, root) as tree:
        taken = tree.select_downloads(paths, lambda path: fs.cat_file(found[path][1]))
    return [found[path] for path in sorted(taken) if path or not os.path.exists(root)]
