"""The state file: which buckets, keys and versions in the swarm are this migration's own. It holds no secrets."""

import dataclasses
import sqlite3
import threading
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from .listing import Version
from .report import MigrationError

FORMAT = "1"
# A power cut can lose the latest rows. The next run recognizes those copies by their content (bucket_copy.py).
SCHEMA = """
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = NORMAL;
    CREATE TABLE IF NOT EXISTS facts (kind, name, value, PRIMARY KEY (kind, name));
    CREATE TABLE IF NOT EXISTS copies (bucket, key, old_id, stamp, new_id, new_etag, labels, compared,
                                       PRIMARY KEY (bucket, key, new_id));
    CREATE TEMP TABLE listed (side, key, id, etag, size, modified, is_marker, labels, encryption);
    CREATE INDEX listed_keys ON listed (key, side);
    CREATE TEMP TABLE changed (key PRIMARY KEY);
"""
# A key is unchanged if each of its listed versions, on both sides, pairs up with the record of a compared copy.
FIND_CHANGES = """
    INSERT OR IGNORE INTO changed SELECT key FROM (
        SELECT key, side, id, modified || ' ' || etag AS stamp, labels, 1 AS is_listed FROM listed WHERE side = 'old'
        UNION ALL SELECT key, side, id, etag, '', 1 FROM listed WHERE side = 'new'
        UNION ALL SELECT key, 'old', old_id, stamp, labels, 0 FROM copies WHERE bucket = ? AND compared
        UNION ALL SELECT key, 'new', new_id, new_etag, '', 0 FROM copies WHERE bucket = ? AND compared
    ) GROUP BY key, side, id, stamp, labels HAVING count(*) != 2 OR sum(is_listed) != 1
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
        rows = ((side, key, *version) for key, version in versions)
        with self._lock:
            self._db.executemany("INSERT INTO listed VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", rows)

    def totals(self, side: str) -> tuple[int, int]:
        count, size = self._query("SELECT count(*), sum(size) FROM listed WHERE side = ?", side)[0]
        return count, size or 0

    def key_count(self, side: str) -> int:
        return int(self._query("SELECT count(DISTINCT key) FROM listed WHERE side = ?", side)[0][0])

    def has_kms(self) -> bool:
        return bool(self._query("SELECT 1 FROM listed WHERE encryption LIKE 'aws:kms%' LIMIT 1"))

    def find_changes(self, bucket: str) -> int:
        """Compares the listings with the copies. Returns the size of the changed keys in MinIO."""
        self._query("DELETE FROM changed")
        self._query(FIND_CHANGES, bucket, bucket)
        return int(self._query("SELECT total(size) FROM listed WHERE side = 'old' AND key IN changed")[0][0])

    def changed_keys(self) -> Iterator[str]:
        key = ""
        while key := self._query("SELECT min(key) FROM changed WHERE key > ?", key)[0][0]:
            yield key

    def listed_copies(self, bucket: str) -> Iterator[tuple[str, Copy, bool]]:
        """The copies of objects whose key MinIO lists, each with that key and whether it is the current version."""
        sql = """SELECT *, (SELECT id FROM listed WHERE key = copies.key AND side = 'old' ORDER BY rowid) AS current
                 FROM copies WHERE bucket = ? AND labels != '' AND current IS NOT NULL ORDER BY key"""
        for _, key, *fields, current_id in self._db.execute(sql, (bucket,)):
            copy = Copy(*fields)
            yield key, copy, copy.old_id == current_id

    def history(self, side: str, key: str) -> list[Version]:
        """The oldest version comes first."""
        rows = self._query("SELECT * FROM listed WHERE key = ? AND side = ? ORDER BY rowid DESC", key, side)
        return [Version(*row[2:]) for row in rows]
