"""Runs random calls on mounts of one bucket and on a local directory, and compares their results and errors.

Usage: mount_differential.py SEED CALLS LOCAL BUCKET DIRECTORY...

BUCKET is a mount of the whole bucket. Each DIRECTORY shows its live/www, in a mount that may be read-only.
"""

import ctypes
import errno
import os
import random
import stat
import sys
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

MIB = 1 << 20
PUNCH_HOLE = 3  # With FALLOC_FL_KEEP_SIZE.


@dataclass
class Arguments:
    path: Path
    other: Path
    offset: int
    data: bytes
    twin: Path  # The same file in a mount that can write.


def write(call: Arguments) -> int:
    with open(os.open(call.path, os.O_WRONLY | os.O_CREAT), "wb") as file:
        return os.pwrite(file.fileno(), call.data, call.offset)


def read_part(call: Arguments) -> int:
    with open(call.path, "rb") as file:
        return zlib.crc32(os.pread(file.fileno(), len(call.data), call.offset))


def append(call: Arguments) -> int:
    with open(call.path, "ab") as file:
        file.write(call.data)
        return file.tell()


def chmod_under_writer(call: Arguments) -> object:
    with open(call.path, "ab", buffering=0) as log:
        log.write(b"committed")
        os.fsync(log)
        log.write(call.data)
        call.path.chmod(0o700 | call.data[0])
        seen = call.twin.stat().st_mode
        call.twin.chmod(0o700 | call.offset % 0o100)
    return seen, call.path.stat().st_mode


def punch(call: Arguments) -> object:
    with open(call.path, "r+b") as file:
        offset, size = ctypes.c_long(call.offset), ctypes.c_long(len(call.data))
        return ctypes.CDLL(None).fallocate(file.fileno(), PUNCH_HOLE, offset, size)


def send(call: Arguments) -> int:
    """It avoids open(), whose fstat would refresh the size."""
    source = os.open(call.path, os.O_RDONLY)
    try:
        with open(os.memfd_create("copy"), "rb") as copy:
            while os.sendfile(copy.fileno(), source, None, MIB):
                pass
            copy.seek(0)
            return zlib.crc32(copy.read())
    finally:
        os.close(source)


def describe(call: Arguments) -> object:
    found = call.path.lstat()
    if stat.S_ISDIR(found.st_mode):
        return found.st_mode
    return found.st_mode, found.st_size, found.st_nlink


# Each call has a weight. Most only read, so that the changes meet warm caches.
Calls = dict[str, tuple[int, Callable[[Arguments], object]]]
READS: Calls = {
    "stat": (8, describe),
    "list": (4, lambda call: sorted((e.name, e.is_symlink()) for e in os.scandir(call.path.parent))),
    "read": (4, lambda call: zlib.crc32(call.path.read_bytes())),
    "pread": (4, read_part),
    "sendfile": (4, send),
    "readlink": (1, lambda call: os.readlink(call.path)),
}
CALLS: Calls = READS | {
    "write": (2, write),
    "append": (2, append),
    "replace": (1, lambda call: call.path.write_bytes(call.data)),
    "punch": (1, punch),
    "truncate": (1, lambda call: os.truncate(call.path, call.offset)),
    "chmod": (1, lambda call: call.path.chmod(0o700 | call.data[0])),
    "chmod under a writer": (1, chmod_under_writer),
    "mkdir": (3, lambda call: call.path.parent.mkdir()),
    "rmdir": (1, lambda call: call.path.rmdir()),
    "unlink": (3, lambda call: call.path.unlink()),
    "rename": (4, lambda call: os.rename(call.path, call.other)),
    "link": (1, lambda call: os.link(call.path, call.other, follow_symlinks=False)),
    "symlink": (1, lambda call: os.symlink(call.other.name, call.path)),
}


def outcome(name: str, call: Arguments) -> object:
    try:
        return CALLS[name][1](call)
    except OSError as error:
        return errno.errorcode[error.errno or 0]


def deploy(top: Path, previous: str) -> None:
    """Replaces a directory above the mounted one. Directories would otherwise take all short names for good."""
    (top / "next/www/a").mkdir(parents=True)
    os.rename(top / "live", top / previous)
    os.rename(top / "next", top / "live")


def main(seed: int, count: int, local_top: Path, bucket: Path, mounts: list[Path]) -> None:
    rng, local = random.Random(seed), local_top / "live/www"
    writable = [mount for mount in mounts if not os.statvfs(mount).f_flag & os.ST_RDONLY]
    local.mkdir(parents=True, exist_ok=True)
    for turn in range(count):
        if turn % 300 == 0:
            deploy(local_top, f"{seed}.{turn}")
            deploy(bucket, f"{seed}.{turn}")
        (name,) = rng.choices(list(CALLS), [weight for weight, _ in CALLS.values()])
        path, other = (Path(*rng.choices("abc", k=rng.choice([1, 1, 2, 2, 3]))) for _ in range(2))
        offset = rng.choice([0, rng.randrange(9000), rng.randrange(9000), rng.randrange(2 * MIB)])
        data = rng.randbytes(rng.choice([1, 300, 5000, 70_000]))
        mount, twin = rng.choice(mounts if name in READS else writable), rng.choice(writable)
        expected = outcome(name, Arguments(local / path, local / other, offset, data, local / path))
        found = outcome(name, Arguments(mount / path, mount / other, offset, data, twin / path))
        assert found == expected, f"seed {seed}, call {turn}: {name} {mount / path} ({other}): {found}, not {expected}"


if __name__ == "__main__":
    first, second, *rest = map(Path, sys.argv[3:])
    main(int(sys.argv[1]), int(sys.argv[2]), first, second, rest)
