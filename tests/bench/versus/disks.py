"""The workloads on modelled hard disks. A busy machine also raises their counts, because batches shrink."""

import concurrent.futures
import os
import time
from collections.abc import Callable
from pathlib import Path

import meter
from systems import Shoal, System
from workload import KIB, MIB, Plan, Rows, random_bytes, random_tree, timed

FILE_MIB = 512
STREAMS = 4
QUIET_S = 0.5
QUIET_STEPS_MAX = 60
RANDOM_READS = 24
READERS = 16


def settled_counts(system: System) -> list[dict[str, float]]:
    """Waits for background work, such as the third copy of a put."""
    counts = [disk.counts() for disk in system.disks]
    for _ in range(QUIET_STEPS_MAX):
        time.sleep(QUIET_S)
        before, counts = counts, [disk.counts() for disk in system.disks]
        if all(new["busy_s"] - old["busy_s"] < QUIET_S / 10 for old, new in zip(before, counts, strict=True)):
            break
    return counts


def disk_cost(system: System, row: str, size: int, work: Callable[[], object]) -> Rows:
    """The counts are those of the busiest disk."""
    before = settled_counts(system)
    seconds = timed(work)
    pairs = zip(before, settled_counts(system), strict=True)
    cost = max(({name: new[name] - old[name] for name in new} for old, new in pairs), key=lambda c: c["busy_s"])
    yield f"{row}, MB/s", size / 1e6 / seconds
    yield f"{row}, MB for a busy second", size / 1e6 / cost["busy_s"]
    yield f"{row}, seeks/MiB", cost["seeks"] * MIB / size
    if cost["written"] > cost["read"]:
        yield f"{row}, flushes/MiB", cost["flushes"] * MIB / size
    else:
        yield f"{row}, bytes read/byte", cost["read"] / size


def cold_get(system: System, row: str, file: Path) -> Rows:
    meter.evict(system.pids, system.data)
    yield from disk_cost(system, row, file.stat().st_size, lambda: system.get_file(file))


def new_file(system: System, name: str, size: int) -> Path:
    system.create_bucket(name)
    return random_bytes(system.folder / name, size)


def sequential(system: System, plan: Plan, name: str = "sequential") -> Rows:
    size = plan.scaled(FILE_MIB) * MIB
    file = new_file(system, name, size)
    yield from disk_cost(system, "Put", size, lambda: system.put_file(file))
    if isinstance(system, Shoal):
        yield (
            "Peak resident MB of a node",
            max(meter.field(pid, "status", "VmHWM") for pid in system.node_pids) * KIB / 1e6,
        )
    yield from cold_get(system, "Cold get", file)


def ranges(system: System, plan: Plan) -> Rows:
    size = plan.scaled(FILE_MIB, least=2) * MIB
    file = new_file(system, "ranges", size)
    yield from disk_cost(system, "Put", size, lambda: system.s3("upload", file.name, STREAMS, file))
    meter.evict(system.pids, system.data)
    yield from disk_cost(system, "Cold get", size, lambda: system.s3("download", file.name, STREAMS, file))
    meter.evict(system.pids, system.data)
    arguments = "ranges", file.name, 1, RANDOM_READS, MIB, file
    yield from disk_cost(system, "Random 1 MiB", RANDOM_READS * MIB, lambda: system.s3(*arguments))


def interleaved(system: System, plan: Plan) -> Rows:
    size = plan.scaled(FILE_MIB // STREAMS) * MIB
    files = [new_file(system, f"interleaved-{n}", size) for n in range(STREAMS)]
    with concurrent.futures.ThreadPoolExecutor(STREAMS) as pool:
        yield from disk_cost(system, "Four puts", STREAMS * size, lambda: list(pool.map(system.put_file, files)))
    yield from cold_get(system, "Cold get of one", files[0])


def readers(system: Shoal, plan: Plan) -> Rows:
    """Other cold reads, all through one node."""

    def rate(size: int, work: Callable[[], object]) -> float:
        meter.evict(system.pids, system.data)
        return size / 1e6 / timed(work)

    size = plan.scaled(FILE_MIB // READERS) * MIB
    files = [new_file(system, f"reader-{n}", size) for n in range(READERS)]
    for file in files:
        system.put_file(file)
    size *= READERS
    with concurrent.futures.ThreadPoolExecutor(READERS) as pool:
        yield f"{READERS} gets at once, MB/s", rate(size, lambda: list(pool.map(system.get_file, files)))

    file = new_file(system, "readers", size)
    system.s3("upload", file.name, STREAMS, file)
    yield "S3, one stream, MB/s", rate(size, lambda: system.s3("download", file.name, 1, file))
    yield "S3, four streams, MB/s", rate(size, lambda: system.s3("download", file.name, STREAMS, file))
    count = STREAMS * RANDOM_READS
    arguments = "ranges", file.name, STREAMS, count, MIB, file
    yield "S3, random ranges of 1 MiB, MB/s", rate(count * MIB, lambda: system.s3(*arguments))
    yield "Backup, MB/s", rate(2 * size, lambda: system.command("backup", system.folder / "backup"))

    mounted = system.mount() / "large"
    system.command("put", file, "files/large")
    yield "Mount, MB/s", rate(size, lambda: system.run("dd", f"if={mounted}", "of=/dev/null", "bs=1M"))


def aged(system: Shoal, plan: Plan) -> Rows:
    """The removals leave scattered free pages, but too few for the store to begin a new file."""
    tree = random_tree(system.folder / "old", [100_000] * 400)
    system.command("bucket", "create", tree.name, "versions=0")
    system.put_tree(tree)
    system.command("rm", *(f"{tree.name}/{name}" for name in sorted(os.listdir(tree))[::4]))
    time.sleep(5)  # The node frees the chunks in the background.
    yield from sequential(system, plan, "aged")
