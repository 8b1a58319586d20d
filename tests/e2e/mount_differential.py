"""Runs random calls on mounts of one bucket and on a local directory, and compares their results and errors.

Usage: mount_differential.py SEED CALLS LOCAL MOUNT...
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
CALLS: dict[str, tuple[int, Callable[[Arguments], object]]] = {
    "stat": (8, describe),
    "list": (4, lambda call: sorted((e.name, e.is_symlink()) for e in os.scandir(call.path.parent))),
    "read": (4, lambda call: zlib.crc32(call.path.read_bytes())),
    "pread": (4, read_part),
    "sendfile": (4, send),
    "readlink": (1, lambda call: os.readlink(call.path)),
    "write": (2, write),
    "append": (2, append),
    "replace": (1, lambda call: call.path.write_bytes(call.data)),
    "punch": (1, punch),
    "truncate": (1, lambda call: os.truncate(call.path, call.offset)),
    "chmod": (1, lambda call: call.path.chmod(0o700 | call.data[0])),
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


def main(seed: int, count: int, local: Path, mounts: list[Path]) -> None:
    rng = random.Random(seed)
    for turn in range(count):
        top = f"{seed}.{turn // 300}"  # Directories would otherwise take all short names for good.
        if turn % 300 == 0:
            (local / top / "a").mkdir(parents=True)
            (mounts[0] / top / "a").mkdir(parents=True)
        (name,) = rng.choices(list(CALLS), [weight for weight, _ in CALLS.values()])
        path, other = (Path(top, *rng.choices("abc", k=rng.choice([1, 1, 2, 2, 3]))) for _ in range(2))
        offset = rng.choice([0, rng.randrange(9000), rng.randrange(9000), rng.randrange(2 * MIB)])
        data = rng.randbytes(rng.choice([1, 300, 5000, 70_000]))
        mount = rng.choice(mounts)
        expected, found = (outcome(name, Arguments(at / path, at / other, offset, data)) for at in (local, mount))
        assert found == expected, f"seed {seed}, call {turn}: {name} {mount / path} ({other}): {found}, not {expected}"


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3]), [Path(mount) for mount in sys.argv[4:]])
