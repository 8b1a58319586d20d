"""The time for which a lost node leaves arcs without a copy. Slow disks limit it, and not the CPU."""

import contextlib
import dataclasses
import os
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

import disks
import meter
import rebuilds
from systems import Shoal
from waiting import Failure, wait_for
from workload import MIB, Plan, Rows

REPLICAS = 3
POLL_S = 0.1
ALONE_S = 4  # for which a load is measured without a rebuild
BURST_S, BURST_EVERY_S = 0.1, 0.7


@dataclasses.dataclass
class Service:
    """The result of a load, once it has ended."""

    per_second: float = 0
    p99_ms: float = 0


Load = Callable[[Shoal], contextlib.AbstractContextManager[Service]]


def fill(system: Shoal, node_mib: int) -> None:
    file = disks.new_file(system, "exposed", node_mib * MIB * system.setup.nodes // REPLICAS)
    system.put_file(file)
    file.unlink()
    disks.settled_counts(system)


def stored_mb(system: Shoal) -> float:
    """Returns the size of the last node's chunks."""
    return meter.disk_bytes(system.swarm.data(system.setup.nodes) / "chunks") / 1e6


def remove_last(system: Shoal) -> float:
    """Kills the last node and empties its disk. Returns the time of its removal."""
    node, swarm = system.setup.nodes, system.swarm
    number = max(member["node"] for member in swarm.status()["members"])
    swarm.kill(node)
    for path in [*(swarm.data(node) / "chunks").iterdir(), *swarm.data(node).iterdir()]:
        if not path.is_dir():
            path.unlink()
        elif not path.is_mount():
            shutil.rmtree(path)
    wait_for("the node is removed", lambda: swarm.run("remove", str(number)).returncode == 0)
    return time.monotonic()


def evict_chunks(system: Shoal) -> None:
    disks.settled_counts(system)
    for node in system.hosts:
        meter.evict(system.running_pids, system.swarm.data(node) / "chunks")


def join_last(system: Shoal) -> None:
    system.swarm.start(system.setup.nodes, "--join", system.command("invite").strip())


def await_copies(system: Shoal) -> float:
    """Returns the time at which no arc depends on a removed node. New chunks may still be on their way to a voter."""

    def are_restored() -> bool:
        status = system.swarm.status()
        return not any(member["state"] == "gone" and member["replicas"] for member in status["members"])

    wait_for("all copies are back", are_restored, rebuilds.LIMIT_S, poll_s=POLL_S)
    return time.monotonic()


def await_balance(system: Shoal) -> float:
    wait_for("the new node has its arcs", system.swarm.is_healthy, rebuilds.LIMIT_S, poll_s=5 * POLL_S)
    return time.monotonic()


def replacement(system: Shoal, plan: Plan, node_mib: int) -> Rows:
    fill(system, plan.scaled(node_mib))
    evict_chunks(system)
    began_s = remove_last(system)
    join_last(system)
    yield "Copies back with a prompt replacement, s", await_copies(system) - began_s
    yield "The replacement is full, s", await_balance(system) - began_s

    evict_chunks(system)
    began_s = remove_last(system)
    yield "Copies back without a replacement, s", await_copies(system) - began_s


@contextlib.contextmanager
def small_puts(system: Shoal, *flags: str) -> Iterator[Service]:
    service = Service()
    writer = rebuilds.start_writing(system, f"--seconds={rebuilds.LIMIT_S}", "--keys=1000", *flags)
    try:
        yield service
    finally:
        writer.send_signal(signal.SIGINT)
    result = rebuilds.result_of(writer)
    service.per_second, service.p99_ms = result["ops_per_second"], result["latency_ms"]["p99"]


@contextlib.contextmanager
def repeating(step: Callable[[], object]) -> Iterator[None]:
    ended = threading.Event()

    def repeat() -> None:
        while not ended.is_set():
            step()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def writers(system: Shoal) -> contextlib.AbstractContextManager[Service]:
    return small_puts(system, "--clients=16")


@contextlib.contextmanager
def bursts(system: Shoal) -> Iterator[Service]:
    """120 puts a second, while all journals hang again and again."""
    flag = system.folder / "hang"

    def burst() -> None:
        flag.write_text("/log/")
        time.sleep(BURST_S)
        flag.unlink()
        time.sleep(BURST_EVERY_S - BURST_S)

    with repeating(burst), small_puts(system, "--clients=24", "--every=200ms") as service:
        yield service


@contextlib.contextmanager
def upload(system: Shoal) -> Iterator[Service]:
    """One endless put. Its rate counts MB, from the time at which the buffers on its way are full."""
    service, times_s = Service(), []
    command = system.program, "-d", system.data / "1", "put", "-", f"exposed/{time.monotonic_ns()}"
    with subprocess.Popen(command, env=system.env, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as put:

        def feed() -> None:
            assert put.stdin
            put.stdin.write(os.urandom(MIB))
            times_s.append(time.monotonic())

        with repeating(feed):
            time.sleep(ALONE_S / 2)
            began_s, before = time.monotonic(), len(times_s)
            yield service
            service.per_second = (len(times_s) - before) * MIB / 1e6 / (time.monotonic() - began_s)
    if put.returncode != 0:
        raise Failure("the upload has failed")


def beside(system: Shoal, plan: Plan, node_mib: int, loads: dict[str, tuple[Load, str]]) -> Rows:
    """`loads` has the unit of each. A rate counts the lost bytes, over the time from the removal to the last copy."""
    fill(system, plan.scaled(node_mib))
    evict_chunks(system)
    lost_mb = stored_mb(system)
    began_s = remove_last(system)
    yield "Idle: rebuild, MB/s", lost_mb / (await_copies(system) - began_s)

    for name, (load, unit) in loads.items():
        join_last(system)
        await_balance(system)
        disks.settled_counts(system)  # The survivors delete the copies that they have passed on.
        with load(system) as alone:
            time.sleep(ALONE_S)
        evict_chunks(system)
        with load(system) as shared:
            lost_mb = stored_mb(system)
            began_s = remove_last(system)
            yield f"{name}: rebuild, MB/s", lost_mb / (await_copies(system) - began_s)
        with load(system) as reduced:
            time.sleep(ALONE_S)
        for when, service in ("before it", alone), ("during it", shared), ("after it, with three disks", reduced):
            yield f"{name}: {unit} {when}", service.per_second
            if service.p99_ms:
                yield f"{name}: p99 in ms {when}", service.p99_ms


SHARED_DISK_LOADS: dict[str, tuple[Load, str]] = {"16 writers": (writers, "puts/s"), "One upload": (upload, "MB/s")}
SSD_LOADS: dict[str, tuple[Load, str]] = {"Slow journals": (bursts, "puts/s")}
