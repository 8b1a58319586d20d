"""One node restarts on a modelled hard disk that holds real amounts of data, with nothing of it in the page cache."""

import signal
import time
from pathlib import Path

import disks
import hardware
import meter
from systems import DataSet, Failure, Shoal, System
from workload import MIB, Plan, Rows, random_bytes, timed

VALUE_SIZE = 100
MILLION_NAMES, NAMES = DataSet(1_000_000, VALUE_SIZE), DataSet(100_000, VALUE_SIZE)
CHUNKS = DataSet(120_000, 33_000)  # Each is just too large for the row of its name.
PUTS = 3000
FILE_MIB = 256
CHECK_SAMPLE_S = 6
CHECK_MAX_S = 60
CHECK_POLL_S = 0.02


def prepare(system: System, data_set: DataSet, image: Path) -> None:
    """Writes the data through the servers, so that their files are laid out as in real use, and stops them cleanly."""
    partial = image.with_suffix(".part")
    image.parent.mkdir(parents=True, exist_ok=True)
    try:
        hardware.create_image(system.hardware, partial, system.data / "1")
        system.start()
        system.create_bucket("scattered")
        result = system.scatter(data_set.count, data_set.size, in_bulk=True)
        if result["requests"] - result["failed"] != data_set.count:
            raise Failure(f"the data set is incomplete: {result}")
        meter.settle(system.pids)
        system.halt(signal.SIGTERM)
    finally:
        system.stop()
    partial.rename(image)


def run_and_halt(system: System, how: signal.Signals) -> None:
    """The servers have then upgraded the data set if they need to, and were ended in this way."""
    with system.disks[0].instant():
        system.resume()
        meter.settle(system.pids)
        system.halt(how)
    reset_cache(system)


def reset_cache(system: System) -> None:
    with system.disks[0].instant():
        system.disks[0].remount()
        if system.restarts_warm:
            meter.pin(system.hardware, system.data)


def is_checking(system: Shoal) -> bool:
    return "shoal-checker\n" in meter.thread_files(system.node_pids, "comm").values()


def check(system: System, plan: Plan) -> Rows:
    """A check that would exceed CHECK_MAX_S is extrapolated from the rate at which it reads the disk."""
    run_and_halt(system, signal.SIGKILL)
    disk = system.disks[0]
    state = system.data / "1" / ("meta" if isinstance(system, Shoal) else "member/snap")
    size = meter.disk_bytes(state)
    yield "State, MB", size / 1e6
    if not system.restarts_warm:
        yield "Plain read of the state, s", timed(lambda: meter.warm(state))
        reset_cache(system)

    began_s = time.monotonic()
    yield "Start, s", timed(system.resume)
    if not isinstance(system, Shoal):
        return
    ready_s, ready_bytes = time.monotonic(), disk.counts()["read"]
    while is_checking(system):
        time.sleep(CHECK_POLL_S)
        spent_s = time.monotonic() - ready_s
        if spent_s > CHECK_SAMPLE_S and (read := disk.counts()["read"] - ready_bytes):
            if (whole_s := size / read * spent_s) > CHECK_MAX_S:
                yield "Start and check, extrapolated s", whole_s
                return
    if not system.swarm.nodes[1].is_running():
        raise system.swarm.nodes[1].exit_failure()
    yield "Start and check, s", time.monotonic() - began_s


def new_replica(system: System, plan: Plan) -> Rows:
    run_and_halt(system, signal.SIGKILL)
    yield "From the start to a new replica's first data, s", timed(system.resume) + timed(system.add_replica)


def small_puts(system: System, plan: Plan) -> Rows:
    """The puts end after SCATTER_S at the latest. The busy time includes the start, and the work after the responses."""
    run_and_halt(system, signal.SIGTERM)
    before = system.disks[0].counts()
    yield "Start, s", timed(system.resume)
    result = system.scatter(PUTS, VALUE_SIZE)
    after = disks.settled_counts(system)[0]
    yield "Puts for a busy second, with the start", (result["requests"] - result["failed"]) / (after["busy_s"] - before["busy_s"])
    yield "Puts/s", result["per_second"]
    yield "p99 in ms", result["p99_ms"]
    yield "Failed puts", result["failed"]
    yield "Seeks", after["seeks"] - before["seeks"]


def large_put(system: System, plan: Plan) -> Rows:
    file = random_bytes(system.folder / "scattered", plan.scaled(FILE_MIB) * MIB)
    run_and_halt(system, signal.SIGTERM)
    yield "Start, s", timed(system.resume)
    before = system.disks[0].counts()
    yield "Large put, MB/s", file.stat().st_size / 1e6 / timed(lambda: system.put_file(file))
    yield "Seeks", system.disks[0].counts()["seeks"] - before["seeks"]
