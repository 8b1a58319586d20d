"""The workloads on a mount."""

import contextlib
import os
import random
import shutil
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
MANY_RANDOM_READS = 300
NAMES = 100_000
SLOW_KBIT_S = 2000


def make_tree(top: Path, folders: int, files: int, size: int) -> None:
    for folder in range(folders):
        (top / str(folder)).mkdir(parents=True)
        for file in range(files):
            (top / str(folder) / str(file)).write_bytes(os.urandom(size))


def source_tree() -> Path:
    """The source of npm has small directories, and files of all sizes."""
    program = shutil.which("npm")
    if not program:
        raise Failure("the cases of the mount need npm; see --help")
    return Path(program).resolve().parents[1]


def drop_caches() -> None:
    """A mount's names and pages cannot be dropped alone, so this affects the whole machine."""
    os.sync()
    Path("/proc/sys/vm/drop_caches").write_text("3")


def local(system: System, plan: Plan) -> Rows:
    def seconds(*command: object) -> float:
        return timed(lambda: system.run(*command))

    top, archive = system.mount(), system.folder / "tree.tar"
    system.run("tar", "-C", source_tree(), "-cf", archive, ".")
    (top / "tree").mkdir()
    yield "`tar x` of npm's source, s", seconds("tar", "-C", top / "tree", "-xf", archive)
    yield "`mv` of that directory, s", seconds("mv", top / "tree", top / "moved")
    stored = system.put_into_mount(source_tree())
    drop_caches()
    yield "Cold `ls -lR` of a stored copy, s", seconds("ls", "-lR", stored)
    yield "Cold `grep -r` of it, s", seconds("grep", "-rc", "x", stored)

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


def read_randomly(path: Path, count: int = RANDOM_READS) -> None:
    with path.open("rb", buffering=0) as file:
        for offset in random.Random(1).sample(range(0, path.stat().st_size, 4 * KIB), count):
            os.pread(file.fileno(), 4 * KIB, offset)


def far(system: System, _plan: Plan) -> Rows:
    def cold_seconds(*command: object) -> float:
        system.mount_remotely()
        return timed(lambda: system.run(*command))

    top, archive = system.mount(), system.folder / "tree.tar"
    system.run("tar", "-C", source_tree(), "-cf", archive, "lib")
    stored = system.put_into_mount(source_tree())
    (top / "large").write_bytes(os.urandom(32 * MIB))
    yield "`tar x` of npm's `lib`, s", cold_seconds("tar", "-C", top, "-xf", archive)
    yield "Cold `ls -lR` of npm's source, s", cold_seconds("ls", "-lR", stored)
    yield "Cold `grep -r` of it, s", cold_seconds("grep", "-rc", "x", stored)
    system.mount_remotely()
    seconds = timed(lambda: read_randomly(top / "large", MANY_RANDOM_READS))
    yield f"{MANY_RANDOM_READS} random reads of 4 KiB in 32 MiB, s", seconds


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
    source = system.put_into_mount(source_tree())
    git = "git", "-C", source, "-c", "user.name=bench", "-c", "user.email=bench@example.org"
    make_tree(system.folder / "many", 1, int(NAMES * plan.scale), 0)
    many = system.put_into_mount(system.folder / "many")
    make_tree(top / "names", 1, 300, 0)
    (top / "large").write_bytes(os.urandom(64 * MIB))
    time.sleep(1)  # Git reads the files that are as new as its index.
    for command in "init", "add .", "commit -m first":
        system.run(*git, *command.split())
    system.command("snapshot", "create", "files", "first")

    grep = "grep", "-rc", "--exclude-dir=.git", "x", source
    system.mount_remotely(options=("--snapshot", "first"))
    yield "`grep -r` of npm's source in a snapshot, requests", count_requests(system, lambda: system.run(*grep))
    yield from first_and_repeated(system, "`grep -r` of it", *grep)
    yield from first_and_repeated(system, "`ls -lR` of it", "ls", "-lR", source)
    yield from first_and_repeated(system, "`git status` of it", *git, "status")
    requests = count_requests(system, lambda: system.run("find", many, "-size", "+1"))
    yield "`find -size` in one large directory, requests for 100 names", 100 * requests / (NAMES * plan.scale)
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
