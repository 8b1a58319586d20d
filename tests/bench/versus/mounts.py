"""The workloads on a mount."""

import contextlib
import os
import random
import sqlite3
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from systems import Failure, Shoal, System
from workload import KIB, MIB, Plan, Rows, random_file, timed

SYNCED_WRITES = 500
INSERTS = 100
RANDOM_READS = 50
SLOW_KBIT_S = 2000


def make_tree(top: Path, folders: int, files: int, size: int) -> None:
    for folder in range(folders):
        (top / str(folder)).mkdir(parents=True)
        for file in range(files):
            (top / str(folder) / str(file)).write_bytes(os.urandom(size))


def drop_caches() -> None:
    """A mount's names and pages cannot be dropped alone, so this affects the whole machine."""
    os.sync()
    Path("/proc/sys/vm/drop_caches").write_text("3")


def local(system: System, plan: Plan) -> Rows:
    def seconds(*command: object) -> float:
        return timed(lambda: system.run(*command))

    top, archive = system.mount(), system.folder / "tree.tar"
    make_tree(system.folder / "tree", 20, 100, 4000)
    system.run("tar", "-C", system.folder, "-cf", archive, "tree")
    yield "`tar x` of 2,000 files of 4 kB, s", seconds("tar", "-C", top, "-xf", archive)
    yield "`mv` of that directory, s", seconds("mv", top / "tree", top / "moved")
    drop_caches()
    yield "Cold `ls -lR` of it, s", seconds("ls", "-lR", top / "moved")
    yield "Cold `grep -r` of it, s", seconds("grep", "-rc", "x", top / "moved")

    (top / "synced").write_bytes(os.urandom(64 * MIB))
    write = "dd", "if=/dev/urandom", f"of={top}/synced", "bs=4k", f"count={SYNCED_WRITES}", "conv=notrunc"
    yield "Synced append of 4 KiB, ms", seconds(*write, "oflag=append,dsync") * 1000 / SYNCED_WRITES
    yield "Synced overwrite of 4 KiB, ms", seconds(*write, "oflag=dsync") * 1000 / SYNCED_WRITES

    file, gib = random_file(system, plan)
    yield "Synced write, s/GiB", seconds("dd", f"if={file}", f"of={top}/large", "bs=1M", "conv=fsync") / gib
    drop_caches()
    yield "Cold read, s/GiB", seconds("dd", f"if={top}/large", "of=/dev/null", "bs=1M") / gib


def count_requests(system: Shoal, work: Callable[[], object]) -> float:
    def total() -> float:
        lines = system.command("metrics").splitlines()
        return sum(float(line.split()[1]) for line in lines if line.startswith('shoal_operations_total{operation="fs'))

    before = total()
    work()
    return total() - before


def first_and_repeated(system: Shoal, row: str, *command: object) -> Rows:
    system.mount_remotely()
    for turn in "first", "repeated":
        time.sleep(2)  # A cache that expires by time is empty again.
        yield f"{row}, {turn}, requests", count_requests(system, lambda: system.run(*command))


def insert_rows(path: Path) -> None:
    with contextlib.closing(sqlite3.connect(path)) as database:
        database.executescript("create table t (a);" + "insert into t values (1);" * (INSERTS - 1))


def read_randomly(path: Path) -> None:
    with path.open("rb", buffering=0) as file:
        for offset in random.Random(1).sample(range(0, path.stat().st_size, 4 * KIB), RANDOM_READS):
            os.pread(file.fileno(), 4 * KIB, offset)


def longest_stat_s(folder: Path, *command: object) -> float:
    """The folder has more names than a listing fetches ahead, so each new name needs a request."""
    times: list[float] = []
    with subprocess.Popen(list(map(str, command))) as transfer:
        while transfer.poll() is None:
            time.sleep(0.2)
            times.append(timed((folder / f"absent-{transfer.pid}-{len(times)}").exists))
    if transfer.returncode != 0:
        raise Failure(f"{command[0]} failed with exit code {transfer.returncode}")
    return max(times)


def distant(system: Shoal, plan: Plan) -> Rows:
    top = system.mount()
    git = "git", "-C", top / "repo", "-c", "user.name=bench", "-c", "user.email=bench@example.org"
    make_tree(top / "repo/src", 5, 40, 2000)
    make_tree(top / "names", 1, 300, 0)
    (top / "large").write_bytes(os.urandom(64 * MIB))
    time.sleep(1)  # Git reads the files that are as new as its index.
    for command in "init", "add .", "commit -m first":
        system.run(*git, *command.split())

    yield from first_and_repeated(system, "`git status` of 200 files", *git, "status")
    yield from first_and_repeated(system, "`grep -r` of them", "grep", "-rc", "x", top / "repo/src")
    yield "Insert into SQLite, requests", count_requests(system, lambda: insert_rows(top / "database")) / INSERTS

    before = system.link_received_bytes()
    read_randomly(top / "large")
    yield "Random read of 4 KiB, KiB received", (system.link_received_bytes() - before) / KIB / RANDOM_READS

    copy = "dd", "bs=1M", "count=3", "iflag=fullblock", "status=none"
    for row, ends in (
        ("an upload", ("if=/dev/urandom", f"of={top}/slow", "conv=fsync")),
        ("a download", (f"if={top}/slow", "of=/dev/null")),
    ):
        system.mount_remotely(SLOW_KBIT_S)
        yield f"Longest `stat` during {row} at 2 Mbit/s, s", longest_stat_s(top / "names/0", *copy, *ends)
