"""Rebuilds and scrubs on modelled hard disks. The last node loses its chunks twice, and the others supply it."""

import dataclasses
import json
import re
import shutil
import signal
import subprocess
import time
from typing import Any

import disks
import meter
from systems import Shoal
from waiting import Failure, wait_for
from workload import MIB, Plan, Rows

DATA_MIB = 1536
LIMIT_S = 900
SAMPLE_S = 0.2
STATUS_S = 1


@dataclasses.dataclass
class Sample:
    at_s: float
    stored_bytes: int
    counts: list[dict[str, float]]
    cpu_s: float
    threads_s: dict[str, float]  # of the last node


def take_sample(system: Shoal) -> Sample:
    stored = meter.disk_bytes(system.data / str(system.setup.nodes) / "chunks")
    counts = [disk.counts() for disk in system.disks]
    threads_s = meter.thread_seconds([system.swarm.nodes[system.setup.nodes].process.pid])
    return Sample(time.monotonic(), stored, counts, meter.cpu_seconds(system.running_pids), threads_s)


def metric(system: Shoal, node: int, name: str) -> float:
    text = system.swarm.shoal("metrics", node=node)
    return float(re.findall(rf"^shoal_{name} (\S+)$", text, re.MULTILINE)[0])


def fill(system: Shoal, plan: Plan, share: float) -> None:
    file = disks.new_file(system, "rebuilt", plan.scaled(round(DATA_MIB * share), least=128) * MIB)
    system.put_file(file)
    file.unlink()
    disks.settled_counts(system)


def replace_last(system: Shoal) -> None:
    """The node keeps its identity, so the others take over nothing. It has no limit on the size of its new files."""
    node, swarm = system.setup.nodes, system.swarm
    swarm.kill(node)
    shutil.rmtree(swarm.data(node) / "chunks")
    for source in range(1, node):
        meter.evict(system.running_pids, swarm.data(source) / "chunks")
    swarm.file_limit_mib = 0
    swarm.start(node, "--rebuild")


def await_rebuild(system: Shoal) -> tuple[list[Sample], dict[float, float]]:
    """Returns the samples, and the times of the end that the status has announced, by the time of the status."""
    samples, forecasts = [take_sample(system)], {}

    def is_rebuilt() -> bool:
        for _ in range(round(STATUS_S / SAMPLE_S)):
            time.sleep(SAMPLE_S)
            samples.append(take_sample(system))
        status = system.swarm.status()
        left_ms = (status.get("repair") or {}).get("eta_ms")
        if left_ms:
            forecasts[time.monotonic()] = time.monotonic() + left_ms / 1000
        return not status.get("repair") and status["arcs"]["healthy"] == status["arcs"]["total"]

    wait_for("the rebuild ends", is_rebuilt, LIMIT_S, poll_s=0)
    return samples, forecasts


def reaching(samples: list[Sample], share: float) -> Sample:
    return next(sample for sample in samples if sample.stored_bytes >= share * samples[-1].stored_bytes)


def middle_rate(samples: list[Sample]) -> float:
    """Leaves out the first and the last tenth, because the changes of the groups do not grow with the data."""
    first, last = reaching(samples, 0.1), reaching(samples, 0.9)
    return (last.stored_bytes - first.stored_bytes) / 1e6 / (last.at_s - first.at_s)


def quiet_rebuild(system: Shoal) -> Rows:
    lost_bytes = take_sample(system).stored_bytes
    replace_last(system)
    samples, forecasts = await_rebuild(system)
    first, last = reaching(samples, 0.1), reaching(samples, 0.9)
    size = last.stored_bytes - first.stored_bytes
    costs = [{name: new[name] - old[name] for name in new} for old, new in zip(first.counts, last.counts, strict=True)]
    source = max(costs[:-1], key=lambda cost: cost["busy_s"])

    yield "Rebuild, s", samples[-1].at_s - samples[0].at_s
    yield "Rebuild, MB/s", middle_rate(samples)
    yield "Rebuild, MB for a busy second of the new disk", size / 1e6 / costs[-1]["busy_s"]
    yield "Rebuild, MB for a busy second of the busiest source", size / 1e6 / source["busy_s"]
    yield "Rebuild, seeks/MiB of the new disk", costs[-1]["seeks"] * MIB / size
    yield "Rebuild, flushes/MiB of the new disk", costs[-1]["flushes"] * MIB / size
    yield "Rebuild, seeks/MiB of all sources", sum(cost["seeks"] for cost in costs[:-1]) * MIB / size
    yield "Rebuild, CPU s/GB", (last.cpu_s - first.cpu_s) * 1e9 / size
    thread_s = max(spent - first.threads_s.get(thread, 0) for thread, spent in last.threads_s.items())
    yield "Rebuild, CPU s/GB of the new node's busiest thread", thread_s * 1e9 / size
    yield (
        "Bytes fetched for each lost one",
        metric(system, system.setup.nodes, "chunks_repaired_bytes_total") / lost_bytes,
    )

    end_s, half_s = reaching(samples, 0.99).at_s, reaching(samples, 0.5).at_s
    if forecasts and end_s - half_s > 2 * STATUS_S:
        at_s = min(forecasts, key=lambda at_s: abs(at_s - half_s))
        yield "Time left at half way, shown / true", (forecasts[at_s] - at_s) / (end_s - at_s)


def start_writing(system: Shoal, *flags: str) -> subprocess.Popen[bytes]:
    """The command ends early at SIGINT, which a background job would ignore."""
    shoal = "env", "--default-signal=INT", system.program, "-d", system.data / "1"
    command = *shoal, "bench", "write", "--json", "--timeout=60s", *flags
    return subprocess.Popen(command, env=system.env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)


def result_of(writer: subprocess.Popen[bytes]) -> Any:
    result = json.loads(writer.communicate()[0] or "null")
    if not result or result["errors"]:
        raise Failure(f"writes have failed: {result}")
    return result


def lightly_used_rebuild(system: Shoal) -> Rows:
    replace_last(system)
    writer = start_writing(system, "--clients=1", "--every=200ms", f"--seconds={LIMIT_S}")
    try:
        samples, _ = await_rebuild(system)
    finally:
        writer.send_signal(signal.SIGINT)
    yield "Rebuild beside 5 puts a second, MB/s", middle_rate(samples)
    yield "Those puts, p50 in ms", result_of(writer)["latency_ms"]["p50"]


def scrub(system: Shoal, node: int, row: str) -> Rows:
    def run() -> None:
        system.swarm.shoal("scrub", "--now", node=node)
        log = system.swarm.nodes[node].log
        wait_for("the scrub ends", lambda: "finished: checked" in log.read_text(), LIMIT_S, poll_s=0.01)

    meter.evict(system.running_pids, system.data)
    yield from disks.disk_cost(system, row, meter.disk_bytes(system.data / str(node) / "chunks"), run)


def rebuild(system: Shoal, plan: Plan, share: float = 1) -> Rows:
    fill(system, plan, share)
    yield "Chunk files of a source", len(list((system.data / "1/chunks").glob("[0-9]*")))
    yield from quiet_rebuild(system)
    yield from scrub(system, system.setup.nodes, "Scrub of one large file")
    yield from scrub(system, 1, "Scrub of the small files")
    yield from lightly_used_rebuild(system)
