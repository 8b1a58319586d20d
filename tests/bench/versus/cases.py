"""The workloads. Each one yields the rows of its table for one system; a row may recur."""

import concurrent.futures
import dataclasses
import functools
import json
import subprocess
import time
from collections.abc import Callable
from typing import Any

import disks
import exposure
import interfaces
import links
import meter
import mounts
import photos
import rebuilds
import restarts
from systems import DataSet, Failure, Setup, Shoal, System
from workload import GIB, KIB, MIB, Plan, Rows, random_file, timed, transfer

UNLIMITED = 10**9  # seconds or requests
IDLE_S = 10
MIXED_MEAN_SIZE = 1_090_000  # of 'bench_s3 churn'


def requests(system: System, row: str, *arguments: object) -> tuple[int, dict[str, float]]:
    """Returns the number of requests, and their rows."""
    with meter.measure(system.pids) as cost:
        result = system.s3(*arguments)
    return result["requests"], {
        f"{row}s/s": result["per_second"],
        f"{row}, p99 in ms": result["p99_ms"],
        f"{row}, CPU ms": cost.cpu_s * 1000 / result["requests"],
    }


def stream(system: System, plan: Plan, streams: int) -> Rows:
    bucket = f"streams-{streams}"
    file, gib = random_file(system, plan)
    system.create_bucket(bucket)
    before = meter.disk_bytes(system.data)
    yield from transfer(system, "Put", gib, lambda: system.s3("upload", bucket, streams, file))
    yield "Disk use for each byte", (meter.disk_bytes(system.data) - before) / GIB / gib
    system.s3("compare", bucket, file)
    meter.warm(system.data)
    yield from transfer(system, "Warm get", gib, lambda: system.s3("download", bucket, streams, file))


def large(system: System, plan: Plan) -> Rows:
    yield from stream(system, plan, 4)
    bucket, file = "streams-4", system.folder / "file"
    size = file.stat().st_size
    yield from requests(system, "64 KiB range", "ranges", bucket, 16, 500 * plan.seconds, 64 * KIB, file)[1].items()

    meter.evict(system.pids, system.data)
    yield from transfer(system, "Cold get", size / GIB, lambda: system.s3("download", bucket, 4, file))

    count = max(size // (8 * MIB), 1)  # so few that they seldom share a chunk
    meter.evict(system.pids, system.data)
    with meter.measure(system.pids) as cost:
        system.s3("ranges", bucket, 1, count, 4 * KIB, file)
    yield "Cold 4 KiB range, KiB read", cost.read_bytes / count / KIB


def native(system: Shoal, plan: Plan) -> Rows:
    file, gib = random_file(system, plan)
    copy = system.folder / "copy"
    plain_s = timed(lambda: system.run("dd", f"if={file}", f"of={copy}", "bs=1M", "conv=fsync"))
    yield "Plain synced write of one copy, s/GiB", plain_s / gib
    copy.unlink()
    system.create_bucket("native")
    yield from transfer(system, "Put", gib, lambda: system.command("put", file, "native/f"))
    meter.warm(system.data)
    get = functools.partial(system.command, "get", "native/f", "-", stdout=subprocess.DEVNULL)
    yield from transfer(system, "Warm get", gib, get)


def objects(system: System, plan: Plan) -> Rows:
    sizes = (("4 KiB", 4 * KIB, 64), ("64 KiB", 64 * KIB, 64), ("1 MiB", MIB, 16), ("10 MiB", 10 * MIB, 8))
    for name, size, clients in sizes:
        bucket = f"objects-{size}"
        system.create_bucket(bucket)
        most = plan.scaled(4 * GIB // size)
        count, rows = requests(system, f"{name} put", "put", bucket, clients, plan.seconds, most, size)
        yield from rows.items()
        meter.warm(system.data)
        yield from requests(system, f"{name} get", "get", bucket, clients, plan.seconds, count, size)[1].items()


def writes(system: System, plan: Plan) -> Rows:
    options = {"clients": 64, "size": 4 * KIB, "keys": 10_000}
    system.bench("write", seconds=1, **options)  # warms up
    with meter.measure(system.pids) as cost:
        result = system.bench("write", seconds=plan.seconds, **options)
    count = result["ops_per_second"] * result["seconds"]
    if result["errors"] or count == 0:
        raise Failure(f"{result['errors']} writes failed, and {count:.0f} succeeded")
    yield "Writes/s", result["ops_per_second"]
    yield "p50 in ms", result["latency_ms"]["p50"]
    yield "p99 in ms", result["latency_ms"]["p99"]
    yield "CPU µs for a write", cost.cpu_s * 1e6 / count
    yield "Busiest thread, µs for a write", cost.busiest_thread_s * 1e6 / count
    yield "KiB of page cache dirtied for a write", cost.dirtied_bytes / KIB / count


def reads(system: Shoal, plan: Plan) -> Rows:
    result = system.bench("read", seconds=plan.seconds, clients=64, size=4 * KIB, keys=1000)
    if result["errors"]:
        raise Failure(f"{result['errors']} reads failed")
    yield "Reads/s", result["ops_per_second"]
    yield "p99 in ms", result["latency_ms"]["p99"]


def recipes(system: System, plan: Plan) -> Rows:
    """Shoal adds at the leader, and takes a lease for each lock. etcd's client compares and retries, in one session."""
    for row, workload, options in (
        ("64 counters", "counter", {"keys": 64}),
        ("One counter", "counter", {}),
        ("64 locks", "lock", {"keys": 64}),
        ("One lock", "lock", {}),
        ("Lock hand-over", "handover", {"clients": 8}),
        ("Transactions in a space", "txn", {"keys": 2, "spaces": 1, "conflicts": 10}),
        ("Transactions over two spaces", "txn", {"keys": 2, "conflicts": 10}),
        ("Events for 100 watchers", "watch", {"clients": 101}),
        ("Renewals of 1,000 leases", "lease", {"keys": 1000}),
    ):
        result = system.bench(workload, **{"clients": 64, "keys": 1, "size": 16, "seconds": plan.seconds} | options)
        yield f"{row}, operations/s", result["ops_per_second"]
        yield f"{row}, p99 in ms", result["latency_ms"]["p99"]
        if result["errors"]:
            yield f"{row}, errors", result["errors"]


def gateway(system: System, plan: Plan) -> Rows:
    """etcd's own client uses 1,000 keys with values of 256 bytes. The end of the case kills a server."""
    endpoints = system.serve_etcd()

    def client(*arguments: object) -> str:
        return system.run(system.build / "etcd_bench", *arguments, *endpoints)

    client("-duration=2s", "put")  # warms up, and writes the keys
    for workload, row in ("get", "Linearizable read"), ("put", "Put"):
        with meter.measure(system.pids) as cost:
            count, per_second, p99_ms, _ = map(float, client(f"-duration={plan.seconds}s", workload).split())
        yield f"{row}s/s", per_second
        yield f"{row}, p99 in ms", p99_ms
        yield f"{row}, CPU µs", cost.cpu_s * 1e6 / count

    leader = system.leader()
    del endpoints[leader - 1]
    yield "From `kill -9` of the leader to a write, ms", float(client(f"-kill={system.pids[leader - 1]}", "resume"))


def lag(system: System, plan: Plan) -> Rows:
    """The client runs beside a follower. It rewrites 100 values of 40 kB, 150 times a second, and watches them."""
    endpoints = system.serve_etcd()
    for _ in range(2):  # Soon after its start, a swarm may move the leadership, even to the client's node.
        leader = system.leader()
        follower = leader % len(endpoints) + 1
        client = system.build / "etcd_bench", f"-duration={plan.seconds}s", "lag", endpoints[follower - 1]
        median_ms, p99_ms, put_ms, peak_mb = map(float, system.run(*system.hosts[follower].enter, *client).split())
        if system.leader() == leader:
            break
    else:
        raise Failure("the leader keeps changing")
    yield "Lag of another key, ms", median_ms
    yield "Lag of another key, p99 in ms", p99_ms
    yield "Put of that key, ms", put_ms
    if isinstance(system, Shoal):  # etcd's figure includes its history
        yield "Peak use of the quota, MB", peak_mb


def idle(system: Shoal, plan: Plan) -> Rows:
    time.sleep(plan.scaled(70))  # Nodes close unused connections after a minute.
    before = [meter.cpu_seconds([pid]) for pid in system.node_pids]
    time.sleep(IDLE_S)
    spent = (meter.cpu_seconds([pid]) - cpu_s for pid, cpu_s in zip(system.node_pids, before, strict=True))
    yield "CPU, % of a core", max(spent) * 100 / IDLE_S
    yield "Resident MB", max(meter.field(pid, "status", "VmRSS") for pid in system.node_pids) * KIB / 1e6


def depth(system: Shoal, plan: Plan) -> Rows:
    """Stops the node's disk under many gets, and counts the threads that then wait for it."""

    def count_waiting() -> int:
        time.sleep(1)
        return sum("nanosleep" in place for place in meter.thread_files(system.node_pids, "wchan").values())

    clients, hang = 128, system.folder / "hang"
    system.create_bucket("depth")
    system.s3("put", "depth", 16, UNLIMITED, clients, 64 * KIB)
    meter.evict(system.pids, system.data)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        hang.write_text(".mdb")
        writers = count_waiting()
        gets = pool.submit(system.s3, "get", "depth", clients, 1, clients, 64 * KIB)
        readers = count_waiting() - writers
        hang.unlink()
        gets.result()
    yield "Reads in flight", readers


def listing(system: Shoal, plan: Plan) -> Rows:
    count = plan.scaled(20_000)
    system.create_bucket("names")
    system.s3("put", "names", 64, UNLIMITED, count, 30_000)
    meter.evict(system.pids, system.data)
    with meter.measure(system.pids) as cost:
        system.command("ls", "-r", "names/")
    yield "Cold listing, kB read for a name", cost.read_bytes / 1000 / count
    yield "Warm S3 page, ms", system.s3("list", "names", "list-type=2", 20)["p50_ms"]


def backup(system: Shoal, plan: Plan) -> Rows:
    count = plan.scaled(100_000)
    system.create_bucket("tiny")
    system.s3("put", "tiny", 128, UNLIMITED, count, 100)
    meter.settle(system.pids)
    yield "Files/s", count / timed(lambda: system.command("backup", system.folder / "backup"))


def probe_puts(system: Shoal, plan: Plan, age: str) -> Rows:
    """The node has no peers, so it writes little but its files."""
    count = plan.scaled(400, least=50)
    for n in range(plan.rounds):
        bucket = f"{age.lower()}-{n}"
        system.create_bucket(bucket)
        with meter.measure(system.node_pids) as cost:
            system.s3("put", bucket, 1, UNLIMITED, count, 100_000)
        yield f"{age}, CPU ms for a put", cost.cpu_s * 1000 / count
        yield f"{age}, kB written for a put", cost.written_bytes / 1000 / count


def aging(system: Shoal, plan: Plan, *steps: tuple[object, ...]) -> Rows:
    yield from probe_puts(system, plan, "Fresh")
    system.command("bucket", "create", "aging", "versions=0")
    for mode, *arguments in steps:
        system.s3(mode, "aging", *arguments)

    # The node frees chunks and compacts its files in the background.
    used = meter.disk_bytes(system.data)
    while True:
        time.sleep(plan.scaled(60, least=10))
        before, used = used, meter.disk_bytes(system.data)
        if abs(used - before) < 0.01 * before:
            break
    live = sum(bucket["size"] for bucket in json.loads(system.command("bucket", "ls", "--json")))
    yield "Disk use for each live byte", used / live
    yield from probe_puts(system, plan, "Aged")


def removals(system: Shoal, plan: Plan) -> Rows:
    count = plan.scaled(102_000)
    return aging(system, plan, ("put", 64, UNLIMITED, count, 40_000), ("thin", 64, count))


def turnover(system: Shoal, plan: Plan) -> Rows:
    return aging(system, plan, ("churn", 16, plan.scaled(20 * GIB // MIXED_MEAN_SIZE), 2))


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    run: Callable[[Any, Plan], Rows]
    systems: tuple[str, ...]
    setup: Setup
    repeats_itself: bool = False  # Its preparation is long, so it takes the samples of all rounds in the first.


def lag_case(trip_ms: int) -> Case:
    setup = Setup("lag", arcs=1, links=(links.gigabit_with_trip(trip_ms),) * 3)
    return Case(f"Watches, {trip_ms} ms between the nodes", lag, (*COPIES, "etcd"), setup)


def restart_case(title: str, run: Callable[[Any, Plan], Rows], data_set: DataSet, peer: str) -> Case:
    setup = Setup(title, nodes=1, has_hard_disks=True, data_set=data_set)
    return Case(title, run, ("shoal", "warm", "old", "older", peer), setup)


def exposure_cases() -> dict[str, Case]:
    """Each has a twin with a tenth of the data."""
    cases = {}
    for suffix, tenths in ("-small", 1), ("", 10):
        mib = 60 * tenths
        for name, place, loads in ("load", "", exposure.SHARED_DISK_LOADS), ("ssd", " and SSDs", exposure.SSD_LOADS):
            key, has_ssd = f"rebuild-{name}{suffix}", bool(place)
            setup = Setup(key, 4, 64, can_hang_disk=has_ssd, has_hard_disks=True, disk_mb_s=40, has_ssd=has_ssd)
            run = functools.partial(exposure.beside, node_mib=mib, loads=loads)
            cases[key] = Case(f"Four disks of 40 MB/s{place}, {mib} MiB each", run, COPIES, setup)
        mib = 16 * tenths
        for nodes in 4, 8, 16:
            key = f"replace{nodes}{suffix}"
            setup = Setup(key, nodes, 256, has_hard_disks=True, disk_mb_s=8, has_ssd=True)
            run = functools.partial(exposure.replacement, node_mib=mib)
            cases[key] = Case(f"{nodes} disks of 8 MB/s and SSDs, {mib} MiB each", run, COPIES, setup)
    return cases


def folder_cases() -> dict[str, Case]:
    def run(sizes: Callable[[Plan], list[int]], system: System, plan: Plan) -> Rows:
        return interfaces.measure(system, plan, sizes(plan))

    cases = {}
    distant = links.TWENTY_MS, *(links.GIGABIT,) * 3
    for prefix, place, hosts in ("", "", ()), ("far-", ", 20 ms away", distant):
        for name, title, sizes in (
            ("small", "Files of 4 KiB", interfaces.small_files),
            ("photos", "Photos", interfaces.photos),
            ("large", "One large file", interfaces.large_file),
        ):
            key, systems = f"{prefix}folder-{name}", ("shoal", "coded", "encrypted", "minio")
            cases[key] = Case(title + place, functools.partial(run, sizes), systems, Setup(key, links=hosts))
    return cases


COPIES = ("shoal", "old", "older")
SHOALS = (*COPIES, "coded", "old-coded", "zstd")
STORES = (*SHOALS, "minio", "minio-tls", "garage", "seaweedfs")
SMALL, LARGE = Setup("small"), Setup("large")
WITH_MINIO = (*COPIES, "minio")
DISK = Setup("disk", nodes=1, has_hard_disks=True)
PHOTOS, FILLED = (dataclasses.replace(DISK, name=name) for name in ("photos", "filled"))
DISKS = Setup("disks", has_hard_disks=True)
READERS = dataclasses.replace(DISKS, name="readers")
REBUILD = Setup("rebuild", nodes=4, arcs=64, has_hard_disks=True, file_limit_mib=16)
SMALL_REBUILD = dataclasses.replace(REBUILD, name="small rebuild")
EXPOSURE = exposure_cases()
FOLDERS = folder_cases()
SITES = Setup("sites", links=(links.SITE,) * 3)
REMOTE = Setup("remote", links=(links.REMOTE, *(links.GIGABIT,) * 3))
FAR_NODE = Setup("far", nodes=1, links=(links.REMOTE, links.GIGABIT))
NARROW_NODE = Setup("narrow", nodes=1, links=(links.NARROW, links.GIGABIT))
ROOM = Setup("room", links=(links.GIGABIT,) * 3)
OFF_SITE = Setup("offsite", links=(links.GIGABIT, links.GIGABIT, links.OFF_SITE))
UPLINK_3, UPLINK_6 = (Setup("uplink", nodes=count, links=(links.NARROW,) * count) for count in (3, 6))
RESTARTS = {
    "restart-check": restart_case("After a kill, a million names", restarts.check, restarts.MILLION_NAMES, "etcd"),
    "restart-replica": restart_case("After a kill, 100,000 names", restarts.new_replica, restarts.NAMES, "etcd"),
    "restart-puts": restart_case("After a stop, a million names", restarts.small_puts, restarts.MILLION_NAMES, "etcd"),
    "restart-large": restart_case("After a stop, 120,000 chunks", restarts.large_put, restarts.CHUNKS, "minio"),
}

CASES = {
    "idle": Case("A node of an empty swarm", idle, COPIES, SMALL),
    "writes": Case("4 KiB writes, 64 clients", writes, (*COPIES, "etcd"), SMALL),
    "reads": Case("4 KiB reads, 64 clients", reads, COPIES, SMALL),
    "recipes": Case("Coordination", recipes, (*COPIES, "etcd"), SMALL),
    "gateway": Case("etcd's API, 64 clients", gateway, (*COPIES, "etcd"), Setup("gateway", arcs=1)),
    "lag2": lag_case(2),
    "lag20": lag_case(20),
    "objects": Case("Objects through S3", objects, STORES, SMALL),
    "large": Case("S3, four streams", large, STORES, LARGE),
    "single": Case("S3, one stream", functools.partial(stream, streams=1), STORES, LARGE),
    "native": Case("`shoal put` and `get`", native, (*SHOALS, "encrypted", "old-encrypted"), LARGE),
    **FOLDERS,
    "clients": Case("One node, rclone and aws", photos.common_clients, WITH_MINIO, Setup("clients", nodes=1)),
    "slow-readers": Case("40 S3 readers at 100 Mbit/s in all", photos.slow_readers, COPIES, Setup("slow", nodes=1)),
    "peer-ranges": Case("Ranges of 4 KiB, five nodes", photos.peer_ranges, COPIES, Setup("five", nodes=5, arcs=64)),
    "tls": Case(
        "S3 with TLS, four streams", functools.partial(stream, streams=4), (*SHOALS, "minio"), Setup("tls", tls=True)
    ),
    "mount": Case("A mount", mounts.local, (*COPIES, "seaweedfs"), Setup("mount")),
    "far-mount": Case("A mount 20 ms away", mounts.far, (*COPIES, "seaweedfs"), Setup("20 ms", nodes=1, trip_ms=20)),
    "distant": Case("A mount 30 ms away", mounts.distant, COPIES, Setup("distant", nodes=1, trip_ms=30)),
    "depth": Case("One node with a slow disk", depth, COPIES, Setup("depth", nodes=1, can_hang_disk=True)),
    "listing": Case("Listing files of 30 kB", listing, COPIES, Setup("listing", nodes=1)),
    "backup": Case("Backup of files of 100 bytes", backup, COPIES, Setup("backup", nodes=1)),
    "removals": Case("After removals", removals, COPIES, Setup("removals", nodes=1), repeats_itself=True),
    "turnover": Case("After two turnovers", turnover, COPIES, Setup("turnover", nodes=1), repeats_itself=True),
    "disk": Case("One hard disk", disks.sequential, (*WITH_MINIO, "rsync"), DISK),
    "disk-photos": Case("One empty hard disk", photos.fresh, (*WITH_MINIO, "rsync"), PHOTOS),
    "disk-filled": Case("One hard disk with 4.3 GiB", photos.filled, (*WITH_MINIO, "rsync"), FILLED),
    "disk-s3": Case("One hard disk, S3 with four streams", disks.ranges, WITH_MINIO, DISK),
    "disk-mixed": Case("One hard disk, four files at once", disks.interleaved, (*WITH_MINIO, "rsync"), DISK),
    "disk-aged": Case("One hard disk, after removals", disks.aged, COPIES, DISK),
    "disks": Case("Three nodes with a hard disk each", disks.sequential, (*SHOALS, "minio"), DISKS),
    "disks-readers": Case("Cold reads from three hard disks", disks.readers, COPIES, READERS),
    "rebuild-small": Case(
        "Four hard disks, a tenth of the data", functools.partial(rebuilds.rebuild, share=0.1), SHOALS, SMALL_REBUILD
    ),
    "rebuild": Case("Four hard disks, one replaced", rebuilds.rebuild, SHOALS, REBUILD),
    **EXPOSURE,
    **RESTARTS,
    "sites": Case("A put of 4 KiB among three sites", links.small_puts, WITH_MINIO, SITES),
    "remote": Case("Puts from 30 ms away", links.remote, (*COPIES, "rsync"), REMOTE),
    "far-photos": Case("Photos from 30 ms away", photos.distant, COPIES, FAR_NODE),
    "narrow-photos": Case("Trees at 100 Mbit/s", photos.narrow, COPIES, NARROW_NODE),
    "room": Case("A tree, three nodes in one room", links.tree, COPIES, ROOM),
    "offsite": Case("A tree, one of three nodes off site", links.tree, COPIES, OFF_SITE),
    "uplink3": Case("Three nodes at 100 Mbit/s", links.uplink, WITH_MINIO, UPLINK_3),
    "uplink6": Case("Six nodes at 100 Mbit/s", links.uplink, WITH_MINIO, UPLINK_6),
}
REBUILDS = "rebuild-small", "rebuild"
GROUPS = {
    "hardware": ("disk", "disks", *REBUILDS, "sites", "remote", "room", "offsite", "uplink3", "uplink6"),
    "photos": ("clients", "slow-readers", "peer-ranges", "disk-photos", "disk-filled", "far-photos", "narrow-photos"),
    "folders": tuple(case for case in FOLDERS if not case.startswith("far-")),
    "far-folders": tuple(case for case in FOLDERS if case.startswith("far-")),
    "exposure": tuple(EXPOSURE),
    "restarts": tuple(RESTARTS),
}
