"""The command's output."""

import sys
from typing import Any

from tqdm import tqdm  # type: ignore[import-not-found, import-untyped, unused-ignore]


class MigrationError(Exception):
    """The message names the cause and the remedy."""


class Report:
    def __init__(self) -> None:
        self.notes: set[str] = set()
        self.failures = 0

    def line(self, text: str) -> None:
        tqdm.write("".join(c if c.isprintable() else ascii(c)[1:-1] for c in text))
        sys.stdout.flush()

    def note(self, text: str) -> None:
        """Names a setting or a right for which Shoal has no equivalent."""
        if text not in self.notes:
            self.notes.add(text)
            self.line(f"not carried over: {text}")

    def fail(self, text: str) -> None:
        self.failures += 1
        self.line(f"failed: {text}")


def progress(title: str, total: int | None, unit: str) -> Any:
    """A bar that appears only on a terminal."""
    return tqdm(desc=title, total=total, unit=unit, unit_scale=True, leave=False, disable=None)
