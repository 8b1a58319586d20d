"""Modelled links and hard disks, from bench_router.c and bench_hard_disk.c. An ExitStack takes them down."""

import contextlib
import dataclasses
import json
import os
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "shared"))
from waiting import Failure, wait_for

DISK_BYTES = 32 << 30  # of bench_hard_disk.c
COPY_LIMIT_S = 300


@dataclasses.dataclass(frozen=True)
class Link:
    """From a host to the router. A round trip between two hosts has each of their delays twice."""

    mbit_s: int
    delay_us: int = 50


@dataclasses.dataclass(frozen=True)
class Host:
    address: str
    enter: tuple[str, ...] = ()  # the prefix of a command that runs there


def run(*command: object) -> str:
    return subprocess.check_output(list(map(str, command)), text=True).strip()


def connect_hosts(stack: contextlib.ExitStack, build: Path, links: tuple[Link, ...]) -> list[Host]:
    """This process is on the first host."""
    numbers = [str(number) for link in links for number in (link.delay_us, link.mbit_s)]
    router = subprocess.Popen([build / "bench_router", *numbers], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    stack.enter_context(router)
    assert router.stdout
    spaces = router.stdout.readline().decode().split()
    if len(spaces) != len(links):
        raise Failure("the router did not start")
    hosts = [Host(f"198.51.100.{n}", ("nsenter", f"--net={space}")) for n, space in enumerate(spaces, 1)]
    for host in hosts:
        for words in "link set lo up", f"address add {host.address}/24 dev star", "link set star txqueuelen 20000 up":
            run(*host.enter, "ip", *words.split())
    return hosts


def mount_loop(stack: contextlib.ExitStack, medium: Path, top: Path, is_empty: bool, options: str = "") -> None:
    top.mkdir(mode=0o700, parents=True, exist_ok=True)
    device = run("losetup", "--find", "--show", "--direct-io=on", medium)
    try:
        if is_empty:
            run("mkfs.ext4", "-q", "-E", "nodiscard,lazy_itable_init=1,lazy_journal_init=1", device)
        run("mount", "-o", f"noinit_itable,no_prefetch_block_bitmaps,{options}", device, top)
    finally:
        run("losetup", "--detach", device)  # takes effect with the unmount
    stack.callback(run, "umount", "--lazy", top)
    if is_empty:
        (top / "lost+found").rmdir()


def create_image(stack: contextlib.ExitStack, image: Path, top: Path) -> None:
    """Mounts a new sparse file, which a HardDisk can copy later. It fills much faster than the model."""
    with image.open("wb") as file:
        file.truncate(DISK_BYTES)
    mount_loop(stack, image, top, is_empty=True, options="nobarrier")


class HardDisk:
    """Mounts an ext4 at `top`, which is empty or a copy of `image`, and the model itself at `model`."""

    def __init__(
        self, stack: contextlib.ExitStack, build: Path, model: Path, top: Path, mb_s: int, image: Path | None
    ) -> None:
        self.model, self.top = model, top
        model.mkdir()
        command = [str(build / "bench_hard_disk"), "-f", "-o", "max_threads=32,max_idle_threads=32", str(model)]
        env = os.environ | {"BENCH_DISK_MB_S": str(mb_s)} | ({"BENCH_DISK_IMAGE": str(image)} if image else {})
        process = stack.enter_context(subprocess.Popen(command, env=env, process_group=0))  # It must outlast a Ctrl-C.
        stack.callback(process.terminate)
        wait_for("the disk model is mounted", model.is_mount, COPY_LIMIT_S)
        self.mounted = stack.enter_context(contextlib.ExitStack())
        mount_loop(self.mounted, model / "disk", top, is_empty=not image)

    def remount(self) -> None:
        """Drops the files, the inodes and the directories of this disk from the kernel's caches."""
        self.mounted.close()
        mount_loop(self.mounted, self.model / "disk", self.top, is_empty=False)

    def instant(self) -> contextlib.AbstractContextManager[object]:
        """The disk takes no time within this block."""
        return (self.model / "instant").open("rb", buffering=0)

    def counts(self) -> dict[str, float]:
        with (self.model / "counts").open("rb", buffering=0) as file:
            return dict(json.loads(file.read(4096)))
