"""The plan of a run, and the measurements that several workloads share."""

import dataclasses
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import meter
from systems import System

KIB, MIB, GIB = 1 << 10, 1 << 20, 1 << 30
Rows = Iterator[tuple[str, float]]


@dataclasses.dataclass(frozen=True)
class Plan:
    scale: float
    seconds: int
    rounds: int
    interfaces: tuple[str, ...] = ()  # of the cases that compare them; all by default

    def scaled(self, amount: int, least: int = 1) -> int:
        return max(round(amount * self.scale), least)


def random_bytes(path: Path, size: int) -> Path:
    """Writes new content, which no system can deduplicate."""
    with path.open("wb", buffering=0) as file:
        for at in range(0, size, MIB):
            file.write(os.urandom(min(MIB, size - at)))
        os.fsync(file.fileno())
    return path


def random_tree(folder: Path, sizes: list[int]) -> Path:
    folder.mkdir()
    for n, size in enumerate(sizes):
        (folder / f"{n:04}").write_bytes(os.urandom(size))
    subprocess.run(["sync", "-f", folder], check=True)
    return folder


def random_file(system: System, plan: Plan) -> tuple[Path, float]:
    """Returns the large file, and its size in GiB."""
    path = random_bytes(system.folder / "file", plan.scaled(GIB // MIB) * MIB)
    return path, path.stat().st_size / GIB


def timed(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def transfer(system: System, row: str, gib: float, work: Callable[[], object]) -> Rows:
    with meter.measure(system.pids) as cost:
        seconds = timed(work)
    yield f"{row}, s/GiB", seconds / gib
    yield f"{row}, CPU s/GiB", cost.cpu_s / gib
    yield f"{row}, busiest thread s/GiB", cost.busiest_thread_s / gib
