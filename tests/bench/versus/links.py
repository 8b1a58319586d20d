"""The workloads on limited links and between sites."""

import functools
import json
import random
import statistics
import time

from hardware import Link
from systems import Shoal, System
from workload import KIB, MIB, Plan, Rows, random_bytes, random_tree, timed


def gigabit_with_trip(trip_ms: int) -> Link:
    """The round trip is that between two hosts with such links."""
    return Link(1000, trip_ms * 1000 // 4)


SITES_TRIP_MS = 60  # far longer than the start of a command and a sync
GIGABIT, NARROW = Link(1000), Link(100)
SITE = gigabit_with_trip(SITES_TRIP_MS)
REMOTE, OFF_SITE = Link(1000, 15_000), Link(20, 15_000)
TWENTY_MS = Link(1000, 10_000)
SMALL_PUTS = 7
HAND_OVER_MAX_S = 30


def small_puts(system: System, plan: Plan) -> Rows:
    """Each put has its own bucket, so that the leaders vary and no node has cached anything."""
    buckets = [f"small-{n}" for n in range(SMALL_PUTS)]
    for bucket in buckets:
        system.create_bucket(bucket)
    time.sleep(1)
    trips = [timed(functools.partial(system.put_small, bucket)) * 1000 // SITES_TRIP_MS for bucket in buckets]
    yield "Whole round trips, median", statistics.median(trips)
    yield "Whole round trips, most", max(trips)


def remote(system: System, plan: Plan) -> Rows:
    photos = [200_000] * 30
    for name, row, sizes in (
        ("photos", "30 files of 200 kB as a tree, s", photos),
        ("many", "Files of 64 KiB, s for 1,000", [64 * KIB] * 1000),
    ):
        system.create_bucket(name)
        yield row, timed(functools.partial(system.put_tree, random_tree(system.folder / name, sizes)))
    if isinstance(system, Shoal):
        files = sorted(random_tree(system.folder / "named", photos).iterdir())
        yield "30 files of 200 kB as operands, s", timed(lambda: system.client("put", *files, "photos/named/"))


def await_hand_over(system: Shoal) -> None:
    """Gives the last node the time to pass on its groups. The measurement follows even if it keeps them."""
    for _ in range(HAND_OVER_MAX_S):
        if json.loads(system.command("status", "--json", "--all"))["members"][-1]["leaders"] == 0:
            return
        time.sleep(1)


def tree(system: Shoal, plan: Plan) -> Rows:
    """The sizes resemble those of source code: half are below 10 kB, and their mean is about 35 kB."""
    draw = random.Random(1)
    source = random_tree(system.folder / "tree", [int(draw.lognormvariate(9.2, 1.6)) for _ in range(plan.scaled(1400))])
    system.create_bucket(source.name)
    if OFF_SITE in system.setup.links:
        await_hand_over(system)
    yield "`put -r`, s", timed(lambda: system.put_tree(source))
    yield "`get -r`, s", timed(lambda: system.get_tree(source.name, system.folder / "copy"))


def sent_bytes(system: Shoal, node: int = 1) -> float:
    lines = system.run(system.program, "-d", system.data / str(node), "metrics").splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith("shoal_peer_sent_bytes"))


def uplink(system: System, plan: Plan) -> Rows:
    size = plan.scaled(128) * MIB
    file = random_bytes(system.folder / "uplink", size)
    system.create_bucket(file.name)
    before = sent_bytes(system) if isinstance(system, Shoal) else 0
    yield "Large put, % of the link", 100 * size * 8 / 1e6 / NARROW.mbit_s / timed(lambda: system.put_file(file))
    if isinstance(system, Shoal):
        yield "Bytes that its node sends, for each of the file", (sent_bytes(system) - before) / size
