"""The transactions of the fsspec file system."""

import asyncio
import threading
from contextlib import suppress
from typing import Any

import fsspec  # type: ignore[import-not-found, import-untyped, unused-ignore]

from .errors import InvalidError


def _task_or_thread() -> object:
    task = None
    with suppress(RuntimeError):  # no event loop runs
        task = asyncio.current_task()
    return task or threading.current_thread()


class Transaction(fsspec.transaction.Transaction):  # type: ignore[misc]
    _inner_starts: tuple[int, ...] | None = None  # the number of files before each nested block; None outside a block
    _owner: object = None

    def __enter__(self) -> Any:
        """A nested block joins the outer one, whose files the base class would drop."""
        caller = _task_or_thread()
        if self._inner_starts is None:
            self._inner_starts, self._owner = (), caller
            return super().__enter__()
        if caller is not self._owner:  # its block could end last, and discard the files of one that has succeeded
            raise InvalidError(
                "another thread or task has a transaction on this file system; "
                "give each its own, with skip_instance_cache=True"
            )
        self._inner_starts += (len(self.files),)
        return self

    def __exit__(self, kind: type[BaseException] | None, *details: object) -> None:
        if not self._inner_starts:
            super().__exit__(kind, *details)
            return
        start, self._inner_starts = self._inner_starts[-1], self._inner_starts[:-1]
        while kind is not None and len(self.files) > start:
            self.files.pop().discard()

    def complete(self, commit: bool = True) -> None:
        """No file appears unless the content of all has arrived."""
        self._inner_starts = None
        try:
            for file in self.files if commit else ():
                file.prepare()
        except BaseException:
            super().complete(commit=False)
            raise
        super().complete(commit)
