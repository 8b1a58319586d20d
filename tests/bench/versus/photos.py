"""The workloads with photos and videos: from full disks, over slow and long links, and through common S3 clients."""

import contextlib
import functools
import itertools
import json
import random
import shutil
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import disks
import meter
from links import NARROW, sent_bytes
from systems import Failure, Rsync, Shoal, System
from workload import GIB, KIB, MIB, Plan, Rows, random_file, random_tree, timed

PHOTOS = 100
FILL_BYTES = 17 * GIB // 4  # A chunk file has 4 GiB at most, so no scale applies.
FILLER_BYTES = 256 * MIB
FILLERS_BEFORE = 4
BWLIMIT_MIB_S = 2
BWLIMIT_S = 2
SLOW_READERS = 40
PEER_RANGES = 500


def size_of(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.iterdir())


def new_photos(system: System, name: str, count: int) -> Path:
    draw = random.Random(1)
    system.create_bucket(name)
    return random_tree(system.folder / name, [draw.randint(2 * MIB, 5 * MIB) for _ in range(count)])


def checked_copy(photos: Path, get: Callable[[Path], object]) -> None:
    copy = photos.with_name("copy")
    get(copy)
    if any((copy / path.name).stat().st_size != path.stat().st_size for path in photos.iterdir()):
        raise Failure(f"the copy of {photos.name} is incomplete")


def remove_copy(system: System) -> None:
    shutil.rmtree(system.folder / "copy", ignore_errors=True)


# ---- hard disks ----


def cold_photos(system: System, photos: Path) -> Rows:
    clients: dict[str, Callable[[Path], object]] = {"Cold photos": functools.partial(system.get_tree, photos.name)}
    if isinstance(system, Shoal):
        clients["Cold photos with rclone"] = functools.partial(System.get_tree, system, photos.name)
    for row, get in clients.items():
        meter.evict(system.pids, system.data)
        yield from disks.disk_cost(system, row, size_of(photos), functools.partial(checked_copy, photos, get))
        remove_copy(system)


def fresh(system: System, plan: Plan) -> Rows:
    photos = new_photos(system, "photos", plan.scaled(PHOTOS))
    if isinstance(system, Rsync):  # It does not sync a tree.
        system.put_tree(photos)
    else:
        yield from disks.disk_cost(system, "Put of photos", size_of(photos), lambda: system.put_tree(photos))
    yield from cold_photos(system, photos)


def filled(system: System, plan: Plan) -> Rows:
    """The video and the photos are stored after the first GiB."""
    names = (f"filler-{n}" for n in itertools.count())

    def fill(count: int) -> None:
        for name in itertools.islice(names, count):
            file = disks.new_file(system, name, FILLER_BYTES)
            system.put_file(file)
            file.unlink()

    fill(FILLERS_BEFORE)
    photos = new_photos(system, "photos", plan.scaled(PHOTOS))
    system.put_tree(photos)
    video = disks.new_file(system, "video", plan.scaled(disks.FILE_MIB) * MIB)
    system.put_file(video)
    fill(max((FILL_BYTES - size_of(photos) - video.stat().st_size) // FILLER_BYTES + 1 - FILLERS_BEFORE, 0))
    yield from disks.cold_get(system, "Cold video", video)
    yield from cold_photos(system, photos)


# ---- slow clients ----


def node_read_bytes(system: Shoal) -> int:
    """Includes the reads from the page cache."""
    return meter.field(system.node_pids[0], "io", "rchar")


def link_bytes() -> int:
    """The bytes that the clients' host has received."""
    return int(
        json.loads(subprocess.check_output(["ip", "-j", "-s", "link", "show", "star"]))[0]["stats64"]["rx"]["bytes"]
    )


def interrupted_get(system: Shoal, photos: Path, seconds: float, *options: str) -> int:
    """Returns the bytes that have passed the link."""
    command = [
        str(system.program),
        "-s",
        "bench",
        "get",
        "-r",
        *options,
        f"{photos.name}/",
        str(system.folder / "copy"),
    ]
    before = link_bytes()
    with subprocess.Popen(command, env=system.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as get:
        with contextlib.suppress(subprocess.TimeoutExpired):
            get.wait(seconds)
        received = link_bytes() - before
        get.send_signal(signal.SIGKILL)
    return received


def narrow(system: Shoal, plan: Plan) -> Rows:
    photos = new_photos(system, "photos", plan.scaled(PHOTOS))
    small = random_tree(system.folder / "small", [200_000] * 200)
    system.create_bucket(small.name)
    for tree in photos, small:
        system.command("put", "-r", tree, f"{tree.name}/")

    before = node_read_bytes(system)
    received = interrupted_get(system, photos, size_of(photos) / 2 * 8 / 1e6 / NARROW.mbit_s)
    yield ("First half of `get -r`, bytes that the node reads for each", (node_read_bytes(system) - before) / received)
    kept = sum(path.stat().st_size for path in (system.folder / "copy").glob("[0-9]*"))
    yield "Killed then, % of the received bytes in whole files", 100 * kept / received
    remove_copy(system)

    for row, tree in ("photos", photos), ("files of 200 kB", small):
        received = interrupted_get(system, tree, BWLIMIT_S, f"--bwlimit={BWLIMIT_MIB_S}MiB")
        yield (
            f"`--bwlimit` with {row}, % of it in the first {BWLIMIT_S} s",
            100 * received / MIB / BWLIMIT_MIB_S / BWLIMIT_S,
        )
        remove_copy(system)


def slow_readers(system: Shoal, plan: Plan) -> Rows:
    photos = new_photos(system, "slow", SLOW_READERS)
    system.put_tree(photos)
    options = (f"--transfers={SLOW_READERS}", "--buffer-size=0", f"--bwlimit={NARROW.mbit_s * 1000 // 8}k")
    before = node_read_bytes(system)
    checked_copy(photos, lambda copy: system.rclone("copy", *options, f":s3:{photos.name}", copy))
    yield ("Bytes that the node reads for each", (node_read_bytes(system) - before) / size_of(photos))
    remove_copy(system)


def distant(system: Shoal, plan: Plan) -> Rows:
    photos = new_photos(system, "photos", plan.scaled(PHOTOS))
    mb = size_of(photos) / 1e6
    yield "`put -r`, MB/s", mb / timed(lambda: system.put_tree(photos))
    yield ("`get -r`, MB/s", mb / timed(lambda: checked_copy(photos, functools.partial(system.get_tree, photos.name))))
    operands = sorted(new_photos(system, "operands", plan.scaled(PHOTOS)).iterdir())
    yield ("`put` of operands, MB/s", mb / timed(lambda: system.client("put", *operands, "operands/")))


# ---- ranges and common clients ----


def peer_ranges(system: Shoal, plan: Plan) -> Rows:
    """The node of the gateway lacks two fifths of the chunks."""

    def sent() -> float:
        return sum(sent_bytes(system, n) for n in system.hosts)

    file = disks.new_file(system, "ranges", plan.scaled(256) * MIB)
    system.s3("upload", file.name, disks.STREAMS, file)
    meter.settle(system.pids)
    before = sent()
    system.s3("ranges", file.name, 16, PEER_RANGES, 4 * KIB, file)
    yield "KiB between the nodes for a range", (sent() - before) / KIB / PEER_RANGES


def common_clients(system: System, plan: Plan) -> Rows:
    """Each client has its defaults. The gets come from the page cache."""
    copy = system.folder / "copy"
    for client in "rclone", "aws":
        file, gib = random_file(system, plan)
        photos = new_photos(system, client, plan.scaled(PHOTOS))
        for row, source, size_gib in (("a large file", file, gib), ("photos", photos, size_of(photos) / GIB)):
            if client == "rclone":
                stored, run = (f":s3:{client}/{source.name}", functools.partial(system.rclone, "copyto"))
            else:
                flags = ["--recursive"] if source.is_dir() else []
                stored, run = (f"s3://{client}/{source.name}", functools.partial(system.aws, "s3", "cp", *flags))
            meter.settle(system.pids)
            yield (f"{client}, put of {row}, s/GiB", timed(functools.partial(run, source, stored)) / size_gib)
            meter.warm(system.data)
            meter.settle(system.pids)
            yield (
                f"{client}, get of {row}, s/GiB",
                timed(functools.partial(run, stored, copy / source.name)) / size_gib,
            )
            remove_copy(system)
