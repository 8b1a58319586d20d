"""The state file: which buckets, keys and versions in the swarm are this migration's own. It holds no secrets."""

import dataclasses
import sqlite3
import threading
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from .report import MigrationError
from .servers import Version

FORMAT = "1"
# A power cut can lose the latest rows. The next run recognizes those copies by their content (bucket_copy.py).
SCHEMA = """
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    CREATE TABLE IF NOT EXISTS facts (kind, name, value, PRIMARY KEY (kind, name));
    CREATE TABLE IF NOT EXISTS copies (bucket, key, old_id, stamp, new_id, new_etag, labels, compared,
                                       PRIMARY KEY (bucket, key, new_id));
    CREATE TEMP TABLE listed (side, key, id, etag, size, modified, is_marker);
    CREATE INDEX listed_keys ON listed (key, side);
"""


@dataclasses.dataclass
class Copy:
    old_id: str
    stamp: str  # distinguishes the contents that the version "null" has had
    new_id: str
    new_etag: str
    labels: str  # the tags and locks, as they were last copied
    compared: bool = False


class State:
    def __init__(self, path: Path, source: str, swarm: str, *, dry_run: bool) -> None:
        self._lock = threading.Lock()
        # The name "" gives a temporary database.
        self._db = sqlite3.connect("" if dry_run else path, timeout=0, isolation_level=None, check_same_thread=False)
        if dry_run and path.exists():
            stored = sqlite3.connect(path, timeout=0)
            stored.execute("PRAGMA schema_version")  # fails if another run has the lock, for which backup() would wait
            stored.backup(self._db)
            stored.close()
        self._db.executescript(SCHEMA)
        for name, value in (("format", FORMAT), ("source", source), ("swarm", swarm)):
            if (known := self.facts("run").get(name, value)) != value:
                raise MigrationError(f"{path} is for the {name} {known}; choose another file with --state")
            self.remember("run", name, value)

    def close(self) -> None:
        self._db.close()

    def _query(self, sql: str, *values: object) -> list[Any]:
        with self._lock:
            return self._db.execute(sql, values).fetchall()

    def facts(self, kind: str) -> dict[str, str]:
        return dict(self._query("SELECT name, value FROM facts WHERE kind = ?", kind))

    def remember(self, kind: str, name: str, value: str) -> None:
        """The fact is durable on return."""
        self._query("REPLACE INTO facts VALUES (?, ?, ?)", kind, name, value)
        self._query("PRAGMA main.wal_checkpoint")

    def copies(self, bucket: str, key: str) -> list[Copy]:
        return [Copy(*row[2:]) for row in self._query("SELECT * FROM copies WHERE bucket = ? AND key = ?", bucket, key)]

    def save(self, bucket: str, key: str, copy: Copy) -> None:
        self._query("REPLACE INTO copies VALUES (?, ?, ?, ?, ?, ?, ?, ?)", bucket, key, *dataclasses.astuple(copy))

    def forget(self, bucket: str, key: str, copy: Copy) -> None:
        self._query("DELETE FROM copies WHERE bucket = ? AND key = ? AND new_id = ?", bucket, key, copy.new_id)

    def store_listing(self, side: str, versions: Iterable[tuple[str, Version]]) -> None:
        """Listings go to disk, because they can be of any size, and the servers may sort them differently."""
        self._query("DELETE FROM listed WHERE side = ?", side)
        self.extend_listing(side, versions)

    def extend_listing(self, side: str, versions: Iterable[tuple[str, Version]]) -> None:
        for key, version in versions:
            self._query("INSERT INTO listed VALUES (?, ?, ?, ?, ?, ?, ?)", side, key, *version)

    def totals(self, side: str) -> tuple[int, int]:
        count, size = self._query("SELECT count(*), sum(size) FROM listed WHERE side = ?", side)[0]
        return count, size or 0

    def key_count(self, side: str) -> int:
        return int(self._query("SELECT count(DISTINCT key) FROM listed WHERE side = ?", side)[0][0])

    def listed_keys(self) -> Iterator[str]:
        key = ""
        while key := self._query("SELECT min(key) FROM listed WHERE key > ?", key)[0][0]:
            yield key

    def history(self, side: str, key: str) -> list[Version]:
        """The oldest version comes first."""
        rows = self._query("SELECT * FROM listed WHERE key = ? AND side = ? ORDER BY rowid DESC", key, side)
        return [Version(*row[2:]) for row in rows]
