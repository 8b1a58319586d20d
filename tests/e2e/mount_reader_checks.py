"""Checks of a mount that can write and of a read-only one, for test_slow_mount_readers.sh.

Usage: mount_reader_checks.py CHECK WRITER READER, or mount_reader_checks.py make_trees DIRECTORY
"""

import fcntl
import random
import sqlite3
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO

ACCOUNTS = 300


def make_trees(top: Path) -> None:
    """`source` has the shape of npm's source: most directories are small, and a few files are large."""
    rng, directories = random.Random(1), [top / "source"]
    while len(directories) < 440:
        directories.append(rng.choice([directories[0], rng.choice(directories)]) / f"{rng.random():.9f}")
    for directory in (*directories, top / "flat", top / "large"):
        directory.mkdir(parents=True)
    for number in range(1511):
        lines = 8000 if number % 50 == 0 else rng.randrange(1, 1400)
        (rng.choice(directories) / f"{rng.random():.9f}.js").write_text("text\n" * lines + str(number))
    for number in range(200):
        (top / f"flat/{number}").write_text("text" * 500)
    for number in range(40_000):
        (top / f"large/{number}").touch()


def transfer(path: Path) -> None:
    database, rng = sqlite3.connect(path, timeout=120), random.Random(1)
    for _ in range(60):
        with database:
            for amount in (1, -1):
                account = rng.randint(1, ACCOUNTS)
                database.execute("update t set balance = balance + ? where rowid = ?", (amount, account))


def sums(writer: Path, reader: Path) -> None:
    """Each transaction keeps the sum, but changes two pages."""
    with sqlite3.connect(writer / "db") as database:
        database.execute("create table t (balance, filler)")
        database.executemany("insert into t values (0, zeroblob(?))", [(3000,)] * ACCOUNTS)
    view = sqlite3.connect(f"file:{reader}/db?mode=ro", uri=True, timeout=120)
    with ThreadPoolExecutor(1) as pool:
        transfers = pool.submit(transfer, writer / "db")
        while not transfers.done():
            assert view.execute("select sum(balance) from t").fetchall() == [(0,)]
        transfers.result()


def takes(file: IO[str], operation: int) -> bool:
    try:
        fcntl.flock(file, operation | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def flocks(writer: Path, reader: Path) -> None:
    with open(writer / "lock", "w") as written, open(reader / "lock") as first, open(reader / "lock") as second:
        assert takes(written, fcntl.LOCK_EX) and not takes(first, fcntl.LOCK_SH)
        assert takes(written, fcntl.LOCK_SH) and takes(first, fcntl.LOCK_EX)
        assert not takes(second, fcntl.LOCK_SH) and not takes(written, fcntl.LOCK_EX)


if __name__ == "__main__":
    globals()[sys.argv[1]](*map(Path, sys.argv[2:]))
