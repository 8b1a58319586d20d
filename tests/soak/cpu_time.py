"""Measures the CPU time of an operation, in a unit that depends little on the machine's speed and load.

The same work can take twice the CPU time a minute later, because other programs share the caches and the clock rate
varies. Each sample is therefore divided by the CPU time that a new node of the old release needs just afterwards.
"""

import statistics
import tempfile
import time
from collections import defaultdict

import meter
from load import Writer
from processes import Daemon, Failure, pause
from routes import Commands
from swarm import Shoal

ROUNDS = 16
SIZES = 1 << 10, 300 << 10
IDLE_SAMPLE_S = 0.2


def start_reference(program):
    """Returns its writer and its node. Its data is in a tmpfs, which vanishes with the namespaces."""
    shoal = Shoal(program, "-d", tempfile.mkdtemp(dir="/run"))
    shoal("init", "--arcs", 8)
    node = Daemon("reference", *shoal.words("node", "--listen", "127.0.0.1:7440")).await_ready()
    shoal("bucket", "create", "reference")
    return Writer("reference", Commands("reference/", [shoal]), seed=0), node


def cpu_and_elapsed_s(pids, action, *args):
    cpu_s, began = meter.cpu_seconds(pids), time.monotonic()
    action(*args)
    return meter.cpu_seconds(pids) - cpu_s, time.monotonic() - began


def measure_idle_cores(pids):
    cpu_s, elapsed_s = cpu_and_elapsed_s(pids, pause, IDLE_SAMPLE_S)
    return cpu_s / elapsed_s


def probe(writer):
    for size in SIZES:
        writer.write("probe", writer.content(size))
        writer.read("probe")


def measure(writers, pids, old_program):
    """Returns the cores that these processes use while idle, and their relative CPU time for each writer's probe."""
    reference, node = start_reference(old_program)
    meter.settle([*pids, node.process.pid])
    idle_cores, ratios = [], defaultdict(list)
    # The routes take turns, so that a burst of background work does not hit all samples of one.
    for _ in range(ROUNDS):
        idle_cores.append(measure_idle_cores(pids))
        for writer in writers:
            cpu_s, elapsed_s = cpu_and_elapsed_s(pids, probe, writer)
            cpu_s -= idle_cores[-1] * elapsed_s  # A probe that waits for a busy processor spans more heartbeats.
            reference_s, _ = cpu_and_elapsed_s([node.process.pid], probe, reference)
            ratios[writer.name].append(cpu_s / reference_s)
    node.stop()

    medians = {name: statistics.median(samples) for name, samples in ratios.items()}
    if min(medians.values()) <= 0:
        raise Failure(f"the swarm uses as much CPU time while idle as during an operation: {medians}")
    return statistics.median(idle_cores), medians
