"""The methods of a client that copy whole directories."""

import os
import stat
from collections.abc import Iterator
from pathlib import Path

from . import _convert
from .errors import InvalidError, NotFoundError
from .files import Files

_REMEDY = "use 'shoal put -r' and 'shoal get -r', which keep links and special files"


def _folder(name: str) -> str:
    if not _convert.text(name):
        raise InvalidError("the name of the folder is empty")
    return name if name.endswith("/") else f"{name}/"


def _scan(directory: Path, folder: str) -> Iterator[tuple[Path | None, str]]:
    """Yields each file with its name, and each empty directory without a path."""
    for path in sorted(directory.iterdir()):
        mode = path.lstat().st_mode
        if stat.S_ISDIR(mode):
            inner = f"{folder}{path.name}/"
            yield from list(_scan(path, inner)) or [(None, inner)]
        elif stat.S_ISREG(mode):
            yield path, folder + path.name
        else:
            raise InvalidError(f"{path} is neither a regular file nor a directory; {_REMEDY}")


class Trees(Files):
    """These methods copy one file at a time, without permissions or times, and remove nothing."""

    def upload_tree(self, directory: _convert.FilePath, folder: str) -> int:
        """Stores the content of a local directory in a folder, and returns the number of files."""
        entries = list(_scan(Path(directory), _folder(folder)))
        for path, name in entries:
            if path:
                self.upload(path, name)
            else:
                self.put(name, b"")
        return sum(path is not None for path, _ in entries)

    def download_tree(self, folder: str, directory: _convert.FilePath) -> int:
        """Writes the content of a folder into a local directory, and returns the number of files."""
        folder, entries = _folder(folder), []
        for info in self.list(folder):
            name = info.name if "/" in info.name else f"default/{info.name}"
            relative = name.removeprefix(folder)
            if relative and not {"", ".", ".."}.isdisjoint(relative.removesuffix("/").split("/")):
                raise InvalidError(f"{name} has no safe local path; fetch it with download()")
            if stat.S_IFMT(info.mode) not in (0, stat.S_IFREG, stat.S_IFDIR):
                raise InvalidError(f"{name} is neither a regular file nor a directory; {_REMEDY}")
            entries.append((name, Path(directory, relative)))
        if not entries:
            raise NotFoundError(f"{folder}: no such folder")
        for name, path in entries:
            os.makedirs(path if name.endswith("/") else path.parent, exist_ok=True)
            if path.is_dir() and not name.endswith("/"):
                raise InvalidError(f"{name} cannot replace the directory {path}")
            if not name.endswith("/"):
                self.download(name, path)
        return sum(not name.endswith("/") for name, _ in entries)
