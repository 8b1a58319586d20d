"""Measures memory, descriptors and CPU time while the load is stopped, and compares two such measurements."""

import contextlib
import dataclasses
import os
import re
from collections import Counter
from pathlib import Path

import cpu_time
import meter
from processes import Failure, daemons, report

MEMORY, CPU, IDLE_CPU = "memory, KiB", "relative CPU time of an operation", "idle CPU use, % of a core"
STORE_FILES, DESCRIPTORS = "open store files", "other descriptors"
# A figure may reach FACTOR * first + SLACK. The first repair fills buffers, once. A node starts about 30 chunk files in
# an hour, so one that never deletes them exceeds the limit.
LIMITS = {MEMORY: (1.25, 16 << 10), STORE_FILES: (1, 16), DESCRIPTORS: (1, 8), CPU: (2, 0), IDLE_CPU: (2, 10)}
# A node keeps its chunk files and journal segments open. LMDB needs two descriptors for a data file, and one for its
# lock file. Any further ones, and those of a deleted file, count as other descriptors.
STORE_FILE = r"/chunks/\w+/data\.mdb$|/log/wal-\d+$"
STORE_DESCRIPTORS = {r"/chunks/\w+/data\.mdb$": 2, r"/chunks/\w+/lock\.mdb$": 1, r"/log/wal-\d+$": 1}


@dataclasses.dataclass(frozen=True)
class Subject:
    figure: str
    name: str
    pid: int = 0  # A process that was restarted is another subject.


def open_files(name, pid):
    """Returns the number of descriptors for each path, or for each kind of file that has no path."""
    targets = Counter()
    for link in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):  # It has just been closed.
            targets[re.sub(r"\[\d+\]", "", os.readlink(link))] += 1
    with open("logs/descriptors", "a") as log:
        log.write(f"{name}, process {pid}:\n")
        log.writelines(f"  {count} {target}\n" for target, count in sorted(targets.items()))
    return targets


def count_other_descriptors(targets):
    def expected(target):
        return sum(count for pattern, count in STORE_DESCRIPTORS.items() if re.search(pattern, target))

    return sum(max(count - expected(target), 0) for target, count in targets.items())


def measure(writers, old_program):
    """The swarm is healthy, so no operation may fail."""
    pids = [daemon.process.pid for daemon in daemons]
    idle_cores, ratios = cpu_time.measure(writers, pids, old_program)
    figures = {Subject(CPU, name): ratio for name, ratio in ratios.items()}
    figures[Subject(IDLE_CPU, "all processes")] = 100 * idle_cores
    meter.settle(pids)
    for daemon, pid in zip(daemons, pids, strict=True):
        figures[Subject(MEMORY, daemon.name, pid)] = meter.field(pid, "status", "RssAnon")
        targets = open_files(daemon.name, pid)
        figures[Subject(STORE_FILES, daemon.name, pid)] = sum(1 for target in targets if re.search(STORE_FILE, target))
        figures[Subject(DESCRIPTORS, daemon.name, pid)] = count_other_descriptors(targets)
    return figures


def compare(first, last):
    grown = []
    for figure, (factor, slack) in LIMITS.items():
        cells = []
        for subject in (subject for subject in first if subject.figure == figure and subject in last):
            cells.append(f"{subject.name} {round(first[subject], 1)} to {round(last[subject], 1)}")
            if last[subject] > factor * first[subject] + slack:
                grown.append(f"{figure}: {cells[-1]}")
        report(f"{figure}: {', '.join(cells)}")
    if grown:
        raise Failure(f"growth of {'; '.join(grown)}")
