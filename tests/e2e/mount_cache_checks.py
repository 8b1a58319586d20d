"""Changes that meet the kernel's caches of mount A, whose process is $MOUNT_PID.

Usage: mount_cache_checks.py CHECK DIRECTORY_A DIRECTORY_B
"""

import contextlib
import errno
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "shared"))
from waiting import wait_for

MOUNT = int(os.environ["MOUNT_PID"])


def mount_reads() -> str:
    return next(line for line in Path(f"/proc/{MOUNT}/io").read_text().splitlines() if line.startswith("syscr"))


def mount_is_stopped() -> bool:
    return "(stopped)" in Path(f"/proc/{MOUNT}/status").read_text()


def use(path: Path) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.listdir(path.parent)
        path.stat()


def is_cached(path: Path) -> bool:
    """Whether the attributes that a lookup has brought answer an fstat."""
    use(path)
    held = os.open(path, os.O_PATH)
    before = mount_reads()
    os.fstat(held)
    after = mount_reads()
    os.close(held)
    return after == before


@contextlib.contextmanager
def kept_cached(path: Path) -> Iterator[None]:
    """The kernel has the attributes of the path, and another thread keeps using it."""
    wait_for(f"the kernel caches {path}", lambda: is_cached(path))
    ends = threading.Event()

    def keep_using() -> None:
        while not ends.wait(0.002):
            use(path)

    with ThreadPoolExecutor(1) as pool:
        user = pool.submit(keep_using)
        try:
            yield
        finally:
            ends.set()
        user.result()


def make_file(top: Path, name: str) -> None:
    (top / name).mkdir()
    (top / name / "file").write_text("old")


def uncached(a: Path, _b: Path) -> None:
    (a / "file").touch()
    assert not any(is_cached(a / "file") for _ in range(50))


def names(a: Path, b: Path) -> None:
    make_file(a, "used")
    with kept_cached(a / "used/file"):
        pass
    for _ in range(100):
        before = mount_reads()
        (a / "used/file").stat()
        assert mount_reads() != before, "the kernel caches a name"

    make_file(a, "replaced")
    (a / "new").write_text("the new one")
    with kept_cached(a / "replaced/file"):
        os.rename(b / "new", b / "replaced/file")
        assert (a / "replaced/file").read_text() == "the new one"

    make_file(a, "moved")
    with kept_cached(a / "moved/file"):
        os.rename(b / "moved", b / "backup")
        assert not (a / "moved/file").exists()

    make_file(a, "removed")
    with kept_cached(a / "removed/file"):
        os.unlink(b / "removed/file")
        assert not (a / "removed/file").exists()


def directories(a: Path, b: Path) -> None:
    """No path leads through a directory after its move or removal, while another thread keeps using that path."""
    for turn in range(10):
        near, far = a / str(turn), b / str(turn)
        (near / "moved/inner").mkdir(parents=True)
        with kept_cached(near / "moved/inner"):
            os.rename(far / "moved", far / "backup")
            assert not (near / "moved").exists() and not (near / "moved/inner").exists()

        with kept_cached(near / "backup/inner"):
            os.rmdir(far / "backup/inner")
            assert not (near / "backup/inner").exists()

        with kept_cached(near / "backup"):
            os.rename(far / "backup", b / f"outside-{turn}")
            os.mkdir(far / "backup")
            (near / "backup/file").touch()
        assert os.listdir(far / "backup") == ["file"] and not os.listdir(b / f"outside-{turn}")


def attributes(a: Path, b: Path) -> None:
    make_file(a, "lengthened")
    with kept_cached(a / "lengthened/file"):
        os.truncate(b / "lengthened/file", 5000)
        source = os.open(a / "lengthened/file", os.O_RDONLY)
        assert os.sendfile(os.memfd_create("copy"), source, None, 10_000) == 5000

    make_file(a, "linked")
    with kept_cached(a / "linked/file"):
        os.link(a / "linked/file", a / "link")
        assert (a / "linked/file").stat().st_nlink == 2


def top(a: Path, b: Path) -> None:
    """The kernel has its own number for the mounted directory."""
    for mode in (0o751, 0o755) * 10:
        a.parent.stat()
        b.parent.chmod(mode)
        assert a.parent.stat().st_mode & 0o777 == mode


def removed_acl(a: Path, b: Path) -> None:
    """The kernel gets a new name for an inode whose old ACL it still has."""
    make_file(a, "shared")
    subprocess.run(["setfacl", "-m", "u:1001:r", b / "shared/file"], check=True)
    held = os.open(a / "shared/file", os.O_PATH)
    assert os.getxattr(a / "shared/file", "system.posix_acl_access")
    make_file(a, "private")
    subprocess.run(["setfacl", "-b", b / "shared/file"], check=True)
    os.link(b / "shared/file", b / "private/link")
    wait_for("the kernel caches attributes", lambda: is_cached(a / "private/file"))
    (a / "private/link").stat()
    with contextlib.suppress(OSError):
        raise AssertionError(f"an ACL is stale: {os.getxattr(a / 'private/link', 'system.posix_acl_access')!r}")
    os.close(held)


def access_acl(path: Path) -> bytes | None:
    try:
        return os.getxattr(path, "system.posix_acl_access")
    except OSError as error:
        if error.errno != errno.ENODATA:
            raise
        return None


def acl_by_new_name(a: Path, b: Path) -> None:
    """Unlike getfacl, a program may read an ACL without a stat, which would make the kernel forget the old one."""
    for kind, create, add_name in (("file", Path.touch, os.link), ("directory", Path.mkdir, os.rename)):
        name = kind
        create(b / name)
        held = os.open(a / name, os.O_PATH)
        assert access_acl(a / name) is None
        for change in ("-mu:1001:r", "-mu:1001:x", "-b"):
            subprocess.run(["setfacl", change, b / name], check=True)
            add_name(b / name, b / (kind + change))
            name = kind + change
            assert access_acl(a / name) == access_acl(b / name), f"the ACL of {name} is stale"
        os.close(held)


def stopped(a: Path, b: Path) -> None:
    """The kernel answers from its cache while the mount is stopped, but not for longer than the lease."""
    make_file(a, "stopped")
    held = os.open(a / "stopped/file", os.O_PATH)
    wait_for("the kernel caches a file", lambda: is_cached(a / "stopped/file"))
    os.kill(MOUNT, signal.SIGSTOP)
    with ThreadPoolExecutor(1) as pool:
        try:
            os.unlink(b / "stopped/file")
            status = pool.submit(os.fstat, held)
            exists = pool.submit((a / "stopped/file").exists)
        finally:
            os.kill(MOUNT, signal.SIGCONT)
        assert status.result().st_nlink == 0 and not exists.result()


def late_reply(a: Path, b: Path) -> None:
    """The mount is stopped between the computation of a reply and its write; see preload/stop_reply.c."""
    held = os.open(a, os.O_RDONLY)
    resumed = threading.Event()

    def mode_after_resumption() -> int:
        while not resumed.is_set():
            os.fstat(held)
        return os.fstat(held).st_mode & 0o777

    Path(os.environ["STOP_REPLY"]).touch()
    with ThreadPoolExecutor(1) as pool:
        mode = pool.submit(mode_after_resumption)
        try:
            wait_for("the mount stops", mount_is_stopped)
            b.chmod(0o701)
        finally:
            resumed.set()
            os.kill(MOUNT, signal.SIGCONT)
        assert mode.result() == 0o701


if __name__ == "__main__":
    check, first_mount, second_mount = sys.argv[1:]
    Path(first_mount, check).mkdir()
    globals()[check](Path(first_mount, check), Path(second_mount, check))
