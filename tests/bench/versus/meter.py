"""Measures the servers' processes through /proc, and controls the page cache of their files."""

import contextlib
import ctypes
import dataclasses
import mmap
import os
import time
from collections.abc import Iterator
from pathlib import Path

QUIET_CORES = 0.1
SETTLE_STEP_S = 0.2
SETTLE_MAX_S = 60
SYS_PROCESS_MADVISE = 440  # on every architecture
MADV_PAGEOUT = 21
MAP_LOCKED = 0x2000
ADVICE_STEP = 1 << 30
READ_STEP = 1 << 20


@dataclasses.dataclass
class Cost:
    cpu_s: float = 0
    busiest_thread_s: float = 0
    read_bytes: int = 0  # from the disk
    written_bytes: int = 0  # by write calls, also to sockets
    dirtied_bytes: int = 0  # counts the whole of each large folio that a write touches, so the disk may get less


def field(pid: int, file: str, name: str) -> int:
    words = Path(f"/proc/{pid}/{file}").read_text().split()
    return int(words[words.index(name + ":") + 1])


def thread_files(pids: list[int], name: str) -> dict[str, str]:
    texts = {}
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                texts[thread.name] = (thread / name).read_text()
    return texts


def thread_seconds(pids: list[int]) -> dict[str, float]:
    return {thread: int(text.split()[0]) / 1e9 for thread, text in thread_files(pids, "schedstat").items()}


def cpu_seconds(pids: list[int]) -> float:
    """Includes the threads that have ended."""
    total = 0.0
    for pid in pids:
        clock = ctypes.c_int()
        if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
            raise ProcessLookupError(f"the server with the process ID {pid} has ended")
        total += time.clock_gettime(clock.value)
    return total


def settle(pids: list[int]) -> None:
    """Waits for background work, such as the third copy of a put."""
    for _ in range(round(SETTLE_MAX_S / SETTLE_STEP_S)):
        before = cpu_seconds(pids)
        time.sleep(SETTLE_STEP_S)
        if cpu_seconds(pids) - before < QUIET_CORES * SETTLE_STEP_S:
            return


@contextlib.contextmanager
def measure(pids: list[int]) -> Iterator[Cost]:
    """The cost is set at the end of the block, and includes the background work that the block has caused."""

    def io_bytes(name: str) -> int:
        return sum(field(pid, "io", name) for pid in pids)

    settle(pids)
    cost = Cost()
    cpu, threads = cpu_seconds(pids), thread_seconds(pids)
    read, written, dirtied = io_bytes("read_bytes"), io_bytes("wchar"), io_bytes("write_bytes")
    yield cost
    settle(pids)
    cost.cpu_s = cpu_seconds(pids) - cpu
    cost.busiest_thread_s = max(spent - threads.get(thread, 0) for thread, spent in thread_seconds(pids).items())
    cost.read_bytes = io_bytes("read_bytes") - read
    cost.written_bytes = io_bytes("wchar") - written
    cost.dirtied_bytes = io_bytes("write_bytes") - dirtied


def open_files(folder: Path) -> Iterator[int]:
    """Skips the files that a server removes meanwhile."""
    for parent, _, names in os.walk(folder):
        for path in filter(Path.is_file, (Path(parent, name) for name in names)):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                yield file.fileno()


def disk_bytes(folder: Path) -> int:
    return sum(os.fstat(fd).st_blocks * 512 for fd in open_files(folder))


def warm(folder: Path) -> None:
    """A second get may use other copies than the first, so this reads them all.

    It copies the bytes, because in a virtual machine the first access to a page that a disk has filled can fault on the host.
    """
    buffer = bytearray(READ_STEP)
    for fd in open_files(folder):
        while os.readv(fd, [buffer]):
            pass


def pin(stack: contextlib.ExitStack, folder: Path) -> None:
    """Reads the files into the page cache, and keeps them there even if the kernel reclaims idle pages."""
    for fd in open_files(folder):
        if os.fstat(fd).st_size > 0:
            stack.enter_context(mmap.mmap(fd, 0, mmap.MAP_SHARED | MAP_LOCKED, mmap.PROT_READ))


def unmap_pages(pid: int, folder: Path) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    with open(os.pidfd_open(pid), "rb", buffering=0) as process:
        for line in Path(f"/proc/{pid}/maps").read_text().splitlines():
            addresses, *_, path = line.split(maxsplit=5)
            if not Path(path).is_relative_to(folder) or not os.path.exists(path):
                continue
            start, end = (int(address, 16) for address in addresses.split("-"))
            end = min(end, start + os.path.getsize(path))
            for at in range(start, end, ADVICE_STEP):
                vector = (ctypes.c_size_t * 2)(at, min(ADVICE_STEP, end - at))
                if libc.syscall(SYS_PROCESS_MADVISE, process.fileno(), vector, ctypes.c_size_t(1), MADV_PAGEOUT, 0) < 0:
                    raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), path)


def evict(pids: list[int], folder: Path) -> None:
    """Drops only these servers' files from the page cache. The kernel keeps a page that is dirty or mapped."""
    settle(pids)
    for fd in open_files(folder):
        os.fdatasync(fd)
    for pid in pids:
        unmap_pages(pid, folder)
    for fd in open_files(folder):
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
