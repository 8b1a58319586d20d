"""The methods of a client that copy whole directories."""

import os
import stat
from collections.abc import Iterator
from pathlib import Path

from . import _abi, _convert, _local
from ._download import Download, save
from ._overlap import Steps, Task, overlap
from .errors import InvalidError, NotFoundError
from .file_info import change_options
from .files import Files

_REMEDY = "use 'shoal put -r' and 'shoal get -r', which keep links and special files"


def _folder(name: str) -> str:
    if not _convert.text(name):
        raise InvalidError("the name of the folder is empty")
    return name if name.endswith("/") else f"{name}/"


def _scan(tree: _local.Tree, directory: Path, prefix: str) -> Iterator[tuple[Path, str]]:
    """Yields each file with its path in the tree. An empty or private directory has a path that ends in a slash."""
    is_empty = True
    for path in sorted(directory.iterdir()):
        mode, relative = path.lstat().st_mode, prefix + path.name
        if not tree.takes(relative, is_directory=stat.S_ISDIR(mode)):
            continue
        is_empty = False
        if stat.S_ISDIR(mode):
            yield from _scan(tree, path, f"{relative}/")
        elif stat.S_ISREG(mode):
            yield path, relative
        else:
            raise InvalidError(f"{path} is neither a regular file nor a directory; {_REMEDY}")
    if (is_empty and prefix) or _local.is_private(_local.attributes_of(directory)):
        yield directory, prefix


class Trees(Files):
    """These methods copy many files at once, with their permissions, and remove nothing.

    As the commands do, they leave out the paths that a .shoalignore names, unless `ignore` is false. They also leave
    out data directories and files with a secret of Shoal, each with a RuntimeWarning.
    """

    def upload_tree(self, directory: _convert.FilePath, folder: str, *, ignore: bool = True) -> int:
        """Stores the content of a local directory in a folder, and returns the number of files."""
        folder = _folder(folder)

        def scan() -> list[Task]:  # It owns the rules, because it outlasts a cancelled coroutine.
            with _local.Tree(self._handle, directory, ignore=ignore) as tree:
                found = sorted((folder + relative, path) for path, relative in _scan(tree, Path(directory), ""))
                tree.review()
                return [Task(name, _local.size_of(path), self._store(path, name)) for name, path in found]

        tasks = self._handle.offload(scan)
        overlap(tasks)
        return sum(not task.path.endswith("/") for task in tasks)

    def _store(self, path: Path, name: str) -> Steps[object]:
        return self._store_folder(path, name) if name.endswith("/") else self._upload(path, name, change_options())

    def _store_folder(self, directory: _convert.FilePath, name: str) -> Steps[None]:
        if name.count("/") == 1:  # a bucket has no mode
            return
        change = change_options()
        change.attributes = _local.attributes_of(directory)
        yield from self._change("shoal_put_bytes", change, _convert.text(name), b"", 0)

    def download_tree(self, folder: str, directory: _convert.FilePath, *, ignore: bool = True) -> int:
        """Writes the content of a folder into a local directory, and returns the number of files."""
        folder = _folder(folder)
        entries: dict[str, tuple[str, int, int]] = {}
        for info in self.list(folder):
            name = info.name if "/" in info.name else f"default/{info.name}"
            relative = name.removeprefix(folder).removesuffix("/")
            if name != folder and not {"", ".", ".."}.isdisjoint(relative.split("/")):
                raise InvalidError(f"{name} has no safe local path; fetch it with download()")
            if relative in entries:
                raise InvalidError(f"{name} is both a file and a folder; fetch the file with download()")
            entries[relative] = name, stat.S_IFMT(info.mode), info.size
        if not entries:
            raise NotFoundError(f"{folder}: no such folder")

        with _local.Tree(self._handle, directory, ignore=ignore) as tree:
            paths = {relative: name.endswith("/") for relative, (name, _, _) in entries.items()}
            taken = sorted(tree.select_downloads(paths, lambda relative: self.get(folder + relative)))
        for name, kind, _ in (entries[relative] for relative in taken):
            if kind not in (0, stat.S_IFREG, stat.S_IFDIR):
                raise InvalidError(f"{name} is neither a regular file nor a directory; {_REMEDY}")
        tasks = []
        for relative in taken:
            name, _, size = entries[relative]
            if not paths[relative]:
                tasks.append(Task(name, size, self._restore_file(folder + relative, Path(directory, relative))))
            elif relative or not os.path.exists(directory):
                tasks.append(Task(name, 0, self._restore_folder(name, Path(directory, relative))))
        overlap(tasks)
        return sum(not paths[relative] for relative in taken)

    def _restore_folder(self, name: str, path: _convert.FilePath) -> Steps[None]:
        try:
            with (yield from self._handle.send("shoal_head", _convert.text(name), None)) as op:
                permissions = op.take("shoal_file_info", _abi.File, lambda file: [_local.permissions_of(file)])[0]
        except (NotFoundError, InvalidError):  # only its files imply it, or it is a bucket
            permissions = None
        _local.make_directory(path, permissions)

    def _restore_file(self, name: str, path: Path) -> Steps[int]:
        """Returns its size."""
        os.makedirs(path.parent, exist_ok=True)
        if path.is_dir():
            raise InvalidError(f"{name} cannot replace the directory {path}")
        with (yield from Download(self._handle, name, None).describe()) as download:
            yield from save(self._handle, download, path, restores_mode=True)
            return download.info.size
