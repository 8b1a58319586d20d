"""Checks of two mounts of one bucket, for test_slow_mount.sh: mount_checks.py CHECK DIRECTORY_A DIRECTORY_B ROUNDS."""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import multiprocessing
import os
import random
import signal
import sqlite3
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

MIB = 1 << 20
OPEN_DATABASE = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).execute('select * from t')"


def fails(code, function, *args):
    try:
        function(*args)
    except OSError as error:
        assert error.errno == code, f"{function.__name__}{args}: {error}, not {errno.errorcode[code]}"
    else:
        raise AssertionError(f"{function.__name__}{args} has not failed with {errno.errorcode[code]}")


def on_both(function, a, b, *args):
    """Runs the function on each mount at once, with the mount's number and a barrier, and returns both results."""
    barrier, results = multiprocessing.Barrier(2), multiprocessing.SimpleQueue()
    workers = [
        multiprocessing.Process(target=lambda n=n, top=top: results.put((n, function(top, n, barrier, *args))))
        for n, top in enumerate((a, b))
    ]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
        assert worker.exitcode == 0
    by_mount = dict(results.get() for _ in workers)
    return by_mount[0], by_mount[1]


def seek_after_removals(path):
    libc = ctypes.CDLL(None)
    libc.opendir.restype = libc.readdir64.restype = ctypes.c_void_p
    libc.telldir.restype = ctypes.c_long
    directory = ctypes.c_void_p(libc.opendir(bytes(path)))

    def read():
        entry = libc.readdir64(directory)
        return entry and os.fsdecode(ctypes.string_at(entry + 19))  # The offset of d_name.

    first = [read() for _ in range(12)]
    position = ctypes.c_long(libc.telldir(directory))
    rest = list(iter(read, None))
    for name in first[2:]:
        os.unlink(path / name)
    libc.seekdir(directory, position)
    assert list(iter(read, None)) == rest
    libc.closedir(directory)


def names(a, b, _rounds):
    odd = os.fsdecode(b"\xff\n" + b"x" * 253)
    (a / "d/e").mkdir(parents=True)
    (a / "d/e" / odd).write_text("odd")
    fails(errno.ENAMETOOLONG, (a / (odd + "x")).touch)
    os.link(a / "d/e" / odd, a / "hard")
    os.symlink("d/e", a / "soft")
    os.mkfifo(a / "fifo")
    os.setxattr(a / "hard", "user.colour", b"\0red")
    os.utime(a / "hard", ns=(1, -1_234_567_891))
    os.rename(a / "d", a / "moved")
    assert os.listdir(b / "moved/e") == [odd]
    seen = (b / "moved/e" / odd).stat()
    assert (seen.st_nlink, seen.st_atime_ns, seen.st_mtime_ns) == (2, 1, -1_234_567_891)
    assert os.getxattr(b / "hard", "user.colour") == b"\0red"
    assert os.readlink(b / "soft") == "d/e" and (b / "fifo").is_fifo()
    fails(errno.ENOTEMPTY, os.rmdir, b / "moved")
    with open(b / "hard") as removed:
        os.unlink(a / "hard")
        os.unlink(a / "moved/e" / odd)
        assert removed.read() == "odd"
    (a / "many").mkdir()
    for number in range(300):
        os.symlink("x", a / "many" / str(number))
    seek_after_removals(b / "many")
    for entry in os.scandir(b / "many"):  # A removal must not make the listing skip an entry.
        os.unlink(entry.path)
    os.rmdir(a / "many")


def change_content(rng, fd, model):
    offset = rng.choice([rng.randrange(3 * MIB), rng.randrange(3) * MIB, len(model)])
    size = rng.choice([1, 4096, rng.randrange(1, 100_000), rng.randrange(1, 2 * MIB)])
    inside = min(size, max(len(model) - offset, 0))
    action = rng.choice(["write", "write", "map", "punch", "truncate", "sync"])
    if action == "write":
        model.extend(bytes(max(offset - len(model), 0)))
        model[offset : offset + size] = data = rng.randbytes(size)
        assert os.pwrite(fd, data, offset) == size
    elif action == "map" and inside:
        with mmap.mmap(fd, 0) as mapped:
            mapped[offset : offset + inside] = model[offset : offset + inside] = rng.randbytes(inside)
    elif action == "punch":
        assert ctypes.CDLL(None).fallocate(fd, 3, ctypes.c_long(offset), ctypes.c_long(size)) == 0
        model[offset : offset + inside] = bytes(inside)
    elif action == "truncate":
        model[:] = model[:offset].ljust(offset, b"\0")
        os.ftruncate(fd, offset)
    else:
        os.fsync(fd)


def content(a, b, rounds):
    """The mounts take turns to change a file, and each must find what the other has closed."""
    rng, model = random.Random(rounds), bytearray()
    for turn in range(rounds // 5):
        fd = os.open((a, b)[turn % 2] / "file", os.O_RDWR | os.O_CREAT)
        assert os.pread(fd, len(model) + 1, 0) == model, f"turn {turn}"
        for _ in range(5):
            change_content(rng, fd, model)
        os.close(fd)
    with open(a / "file") as source, open(a / "copy", "w") as target:
        while os.copy_file_range(source.fileno(), target.fileno(), 1 << 30):
            pass
    assert (b / "copy").read_bytes() == model


def fresh_reads(a, b, rounds):
    """Each read follows the other mount's close at once, while its own caches are warm."""
    for turn in range(rounds):
        for how in ("in place", "replaced", "moved away"):
            text = f"{turn} {how} " * (1 + turn % 7)
            if how == "in place":
                (a / "file").write_text(text)
            else:
                (a / "new").write_text(text)
                if how == "moved away":
                    os.rename(a / "file", a / "old")
                os.rename(a / "new", a / "file")
            assert (b / "file").read_text() == text, f"a stale read in turn {turn}: {how}"


def fresh_names(a: Path, b: Path, rounds: int) -> None:
    """B has just used each name that A changes."""
    for turn in range(rounds):
        (a / "e").mkdir()
        (b / "e/f").write_text("backup")
        os.rename(a / "e", a / f"e{turn}")
        (a / "e").mkdir()
        (b / "e/f").write_text("log")
        assert (a / f"e{turn}/f").read_text() == "backup"
        os.rename(a / "e/f", a / "e/rotated")
        (a / "e/f").touch()
        os.truncate(b / "e/f", 0)
        assert (b / "e/rotated").read_text() == "log"
        os.rename(a / "e", a / f"claimed{turn}")
        assert (b / f"claimed{turn}").exists()
        fails(errno.ENOENT, os.rename, b / "e", b / f"claimed{turn}")


def other_routes(a: Path, b: Path, _rounds: int) -> None:
    """The commands recall leases too."""
    name = "home/other_routes/file"
    for content in (b"first", b"the second"):
        subprocess.run([os.environ["SHOAL"], "put", "-d", a.parents[1] / "3", "-", name], input=content, check=True)
        assert os.listdir(b) == ["file"] and (b / "file").read_bytes() == content
    subprocess.run([os.environ["SHOAL"], "rm", "-d", a.parents[1] / "3", name], check=True)
    assert not (b / "file").exists() and not os.listdir(b)


def read_ahead(a: Path, b: Path, _rounds: int) -> None:
    """A changes some of the small files that B has read ahead."""
    for number in range(10, 50):
        (a / str(number)).write_text(f"old {number}")
    for turn, name in enumerate(sorted(os.listdir(b))):
        if turn % 5 == 4:
            (a / name).write_text(f"new {name}")
        assert (b / name).read_text() == f"{'new' if turn % 5 == 4 else 'old'} {name}"


def shortened(a, b, _rounds):
    """B reads without a stat, while its kernel still has the old size."""
    for size in range(100_000, 3 * MIB, 250_000):
        (b / "file").write_bytes(os.urandom(5 * MIB))
        os.truncate(a / "file", size)
        fd = os.open(b / "file", os.O_RDONLY)
        assert len(os.pread(fd, size + MIB, 0)) == size
        os.close(fd)


def lengthened(a, b, rounds):
    """The kernel limits these calls to its cached size, and does not refresh that size first."""
    copies = (
        lambda source, target: os.sendfile(target, source, None, MIB),
        lambda source, target: os.copy_file_range(source, target, MIB),
    )
    for turn in range(rounds):
        (a / "file").write_bytes(b"four")
        assert (b / "file").read_bytes() == b"four"
        if turn == rounds // 2:
            os.open(b / "file", os.O_RDONLY)  # The other turns find the file already open.
        content = os.urandom(5000 + turn)
        (a / "file").write_bytes(content)
        target = os.open(b / f"copy{turn}", os.O_WRONLY | os.O_CREAT)
        source = os.open(b / "file", os.O_RDONLY)
        while copies[turn % 2](source, target):
            pass
        os.close(source)
        os.close(target)
        assert (b / f"copy{turn}").read_bytes() == content, f"a short copy in turn {turn}"


def follow(path: Path, size: int) -> bytes:
    seen, deadline = b"", time.monotonic() + 120
    with open(path, "rb", buffering=0) as log:
        while len(seen) < size and time.monotonic() < deadline:
            seen += log.read(65536)
            os.close(os.open(path, os.O_RDONLY))
    return seen


def followers(a: Path, b: Path, rounds: int) -> None:
    """One follower makes the kernel raise the size while the others read the last page."""
    lines = [f"line {turn}\n".encode() * 150 for turn in range(10 * rounds)]
    content = b"".join(lines)
    with open(a / "log", "wb", buffering=0) as log, ThreadPoolExecutor(4) as pool:
        results = [pool.submit(follow, b / "log", len(content)) for _ in range(4)]
        for line in lines:
            log.write(line)
            os.fsync(log)
        for result in results:
            assert result.result() == content, f"{result.result().count(0)} zeros in {len(result.result())} bytes"


def create_all(top, _number, barrier, rounds):
    won = set()
    for turn in range(rounds):
        barrier.wait(60)
        with contextlib.suppress(FileExistsError):
            os.close(os.open(top / f"only{turn}", os.O_CREAT | os.O_EXCL))
            won.add(turn)
        barrier.wait(60)
        os.close(os.open(top / f"any{turn}", os.O_CREAT))
    return won


def exclusive_creation(a, b, rounds):
    first, second = on_both(create_all, a, b, rounds)
    assert not first & second and len(first | second) == rounds


def create_and_remove(top, _number, barrier, count):
    barrier.wait(60)
    for _ in range(count):
        (top / "file").write_text("mine")
        (top / "file").unlink(missing_ok=True)


def racing_creation(a, b, rounds):
    """The kernel's repetition of an open can lose the race again."""
    on_both(create_and_remove, a, b, 10 * rounds)


def insert_rows(top, number, barrier, count):
    database = sqlite3.connect(top / "db", timeout=120, isolation_level=None)
    barrier.wait(60)
    for row in range(count):
        database.execute("insert into t values (?, ?, randomblob(300))", (number, row))


def sqlite(a, b, rounds):
    count = min(rounds, 100)
    with contextlib.closing(sqlite3.connect(a / "db", isolation_level=None)) as database:
        database.execute("create table t (writer, row, filler)")
    on_both(insert_rows, a, b, count)
    database = sqlite3.connect(b / "db")
    assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
    assert database.execute("select count(distinct writer || ' ' || row) from t").fetchall() == [(2 * count,)]


def cross(top, number, barrier, rounds):
    """One mount moves x into y while the other moves y into x."""
    own, other = ("x", "y") if number == 0 else ("y", "x")
    moved = set()
    for turn in range(rounds):
        barrier.wait(60)
        try:
            os.rename(top / f"{turn}/{own}", top / f"{turn}/{other}/{own}")
            moved.add(turn)
        except OSError as error:
            assert error.errno in (errno.EINVAL, errno.ENOENT), error
    return moved


def crossing_renames(a, b, rounds):
    for turn in range(rounds):
        (a / f"{turn}/x").mkdir(parents=True)
        (a / f"{turn}/y").mkdir()
    first, second = on_both(cross, a, b, rounds)
    assert not first & second and len(first | second) == rounds
    for turn in range(rounds):
        assert (b / f"{turn}/y/x" if turn in first else b / f"{turn}/x/y").is_dir()


def claim_mail(top, _number, barrier, rounds):
    claimed = []
    for turn in range(rounds):
        barrier.wait()
        for name in sorted(os.listdir(top / f"{turn}/new")):
            with contextlib.suppress(FileNotFoundError):
                os.rename(top / f"{turn}/new/{name}", top / f"{turn}/cur/{name}:2,")
                claimed.append((turn, int(name)))
    return claimed


def maildir(a, b, rounds):
    """Both readers give a message the same new name."""
    messages = [(turn, number) for turn in range(rounds // 3) for number in range(12)]
    for turn, number in messages:
        (a / f"{turn}/cur").mkdir(parents=True, exist_ok=True)
        (a / f"{turn}/new").mkdir(exist_ok=True)
        (a / f"{turn}/new/{number}").touch()
    first, second = on_both(claim_mail, a, b, rounds // 3)
    assert sorted(first + second) == messages, f"both have claimed {set(first) & set(second)}"


def locks(a, b, _rounds):
    (a / "file").write_text("before")
    with open(a / "file", "r+") as holder, open(b / "file", "r+") as waiter:
        fcntl.lockf(holder, fcntl.LOCK_EX, 10, 0)
        fails(errno.EAGAIN, fcntl.lockf, waiter, fcntl.LOCK_SH | fcntl.LOCK_NB, 1, 9)
        fcntl.lockf(waiter, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 10)
        fcntl.flock(waiter, fcntl.LOCK_EX | fcntl.LOCK_NB)
        fails(errno.EAGAIN, fcntl.flock, holder, fcntl.LOCK_SH | fcntl.LOCK_NB)
        assert os.pread(waiter.fileno(), 9, 0) == b"before"
        os.pwrite(holder.fileno(), b"after it", 0)
        fcntl.lockf(holder, fcntl.LOCK_UN)
        fcntl.lockf(waiter, fcntl.LOCK_SH, 1, 0)
        assert os.pread(waiter.fileno(), 9, 0) == b"after it"


def appends(a, b, rounds):
    """The mounts take turns, first with an open for each append, then with a lock. Some lines fill whole pages."""
    lines = [f"{turn}\n".encode() * (1 + turn % 3 * 5000) for turn in range(2 * min(rounds, 100))]
    for turn, line in enumerate(lines):
        with open((a, b)[turn % 2] / "log", "ab", buffering=0) as log:
            log.write(line)
    logs = [os.open(top / "log", os.O_WRONLY | os.O_APPEND) for top in (a, b)]
    for turn, line in enumerate(lines):
        fcntl.flock(logs[turn % 2], fcntl.LOCK_EX)
        os.write(logs[turn % 2], line)
        fcntl.flock(logs[turn % 2], fcntl.LOCK_UN)
    assert (a / "log").read_bytes() == (b / "log").read_bytes() == b"".join(lines) * 2


def record_of(writer: int, number: int, size: int) -> bytes:
    return f"{writer} {number} {size} ".encode().ljust(size, b"abcde"[writer : writer + 1]) + b"\n"


def append_records(path: Path, writer: int, counts, stop) -> None:
    """The third and the fourth writer use the kernel's pages. All continue until the slowest has enough records."""
    flags = (os.O_WRONLY | os.O_APPEND, os.O_RDWR | os.O_APPEND, os.O_WRONLY)[(0, 0, 1, 2, 0)[writer]]
    sizes = ([30], [300_000], [30, 3000, 9000], [100, 5000], [30, 70_000])[writer]
    rng, log = random.Random(writer), os.open(path, flags)
    fcntl.fcntl(log, fcntl.F_SETFL, os.O_APPEND)
    while not stop.is_set():
        record = record_of(writer, counts[writer], rng.choice(sizes))
        assert os.write(log, record) == len(record)
        counts[writer] += 1
        if writer < 2 or rng.randrange(3) == 0:
            os.fsync(log)
        elif rng.randrange(3) == 0:
            os.close(os.dup(log))
    os.close(log)


def concurrent_appends(a: Path, b: Path, rounds: int) -> None:
    (a / "log").touch()
    counts, stop = multiprocessing.Array("i", 5, lock=False), multiprocessing.Event()
    tops = (a, b, a, b, Path(os.environ.get("THIRD_MOUNT", a.parent), a.name))
    writers = [
        multiprocessing.Process(target=append_records, args=(top / "log", writer, counts, stop))
        for writer, top in enumerate(tops)
    ]
    for writer in writers:
        writer.start()
    deadline = time.monotonic() + 120
    while min(counts) < rounds and time.monotonic() < deadline:
        time.sleep(0.05)
    stop.set()
    for writer in writers:
        writer.join()
        assert writer.exitcode == 0
    assert min(counts) >= rounds, f"a writer starves: {list(counts)}"
    content, found = (a / "log").read_bytes(), [0] * len(writers)
    for line in content.splitlines(keepends=True):
        index, _, size = map(int, line.split()[:3])
        assert line == record_of(index, found[index], size), f"record {found[index]} of writer {index}: {line[:40]!r}"
        found[index] += 1
    assert found == list(counts) and (b / "log").read_bytes() == content
    print(f"the writers have appended {found} records")


def append_handles(a: Path, b: Path, _rounds: int) -> None:
    """The handles that append keep the other abilities of a file."""
    with open(a / "log", "ab", buffering=0) as direct, open(a / "log", "a+b", buffering=0) as paged:
        for turn in range(1, 20):
            (direct, direct, paged)[turn % 3].write(b"line\n")
            assert os.pread(paged.fileno(), 200, 0) == b"line\n" * turn
        with mmap.mmap(paged.fileno(), 0) as mapped:
            mapped[:4] = b"LINE"
    assert (b / "log").read_bytes() == b"LINE\n" + b"line\n" * 18
    if os.geteuid() != 0:
        return
    log = os.open(a / "log", os.O_WRONLY | os.O_APPEND)
    for uid, mode in ((0, 0o6777), (1234, 0o777)):
        os.chmod(a / "log", 0o6777)
        os.setxattr(a / "log", "security.capability", bytes([0, 0, 0, 2, 1]).ljust(20, b"\0"))
        subprocess.run(["echo"], stdout=log, user=uid, check=True)
        assert (b / "log").stat().st_mode & 0o7777 == mode and not os.listxattr(b / "log")


def synced_appends(a: Path, b: Path, _rounds: int) -> None:
    """Each way to sync a write commits it before it returns, so another machine reads it while the file is open."""
    ways = (os.O_SYNC, 0), (os.O_DSYNC, 0), (0, os.RWF_SYNC), (0, os.RWF_DSYNC)
    expected = b""
    for access in os.O_WRONLY, os.O_RDWR:
        for open_flag, write_flag in ways:
            log = os.open(a / "log", access | os.O_APPEND | os.O_CREAT | open_flag)
            os.pwritev(log, [b"record\n"], 0, write_flag)
            expected += b"record\n"
            assert (b / "log").read_bytes() == expected, f"a write is only buffered: {access, open_flag, write_flag}"
            os.close(log)


def follower(a: Path, b: Path, _rounds: int) -> None:
    """A reads its log like `tail -f`, while it appends through the kernel's pages, and B appends too."""
    seen = b""
    with open(a / "log", "a+b", buffering=0) as own, open(a / "log", "rb", buffering=0) as reader:
        for turn in range(5):
            with open(b / "log", "ab") as rival:
                rival.write(record_of(1, turn, 50))
            os.stat(a / "log")
            seen += reader.read()
            own.write(record_of(0, turn, 30))
            seen += reader.read()
    assert seen == (b / "log").read_bytes()


def eventually(condition, what: str) -> None:
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.01)


def open_pages(a: Path, b: Path, rounds: int) -> None:
    """B keeps the file open and mapped. It reads only a half first, and calls nothing that would refresh the file."""
    size = 8 * MIB
    (a / "file").write_bytes(bytes(size))
    with open(b / "file", "rb", buffering=0) as file, mmap.mmap(file.fileno(), 4096, prot=mmap.PROT_READ) as mapped:
        for turn in range(1, 2 + rounds // 5):
            assert os.pread(file.fileno(), 4096, 0) == mapped[:] == bytes([turn - 1]) * 4096
            content = bytes([turn]) * size
            with open(a / "file", "r+b") as writer:
                writer.write(content)
            eventually(lambda new=content: os.pread(file.fileno(), size, 0) == new, f"old pages in turn {turn}")


def insert_wal_rows(top, number, barrier, count):
    """Returns the rows that SQLite has reported as committed."""
    committed: list[tuple[int, int]] = []
    barrier.wait(60)
    while len(committed) < count:
        with contextlib.closing(sqlite3.connect(top / "db", timeout=120, isolation_level=None)) as database:
            try:
                database.execute("pragma synchronous = normal")
                for _ in range(5):
                    database.execute("insert into t values (?, ?)", (number, len(committed)))
                    committed.append((number, len(committed)))
            except sqlite3.OperationalError as error:
                assert "lock" in str(error), error.sqlite_errorname
    return committed


def shared_memory(a: Path, b: Path, rounds: int) -> None:
    with contextlib.closing(sqlite3.connect(a / "db", isolation_level=None)) as database:
        database.execute("pragma journal_mode = wal")
        database.execute("create table t (writer, row)")
        neighbour = subprocess.run([sys.executable, "-c", OPEN_DATABASE, a / "db"], check=False)
        assert neighbour.returncode == 0, "two processes of one machine cannot share a database"
    first, second = on_both(insert_wal_rows, a, b, rounds)
    with contextlib.closing(sqlite3.connect(b / "db")) as database:
        assert sorted(database.execute("select * from t")) == first + second

    with open(a / "lock.mdb", "w+") as holder, open(b / "lock.mdb", "r+") as rival:  # These are the locks of LMDB.
        fcntl.lockf(holder, fcntl.LOCK_SH, 1)
        fails(errno.EAGAIN, fcntl.lockf, rival, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)
        fails(errno.EBUSY, fcntl.lockf, rival, fcntl.LOCK_SH, 1)
        holder.close()
        fcntl.lockf(rival, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)


def take_turn(mapped: mmap.mmap, turn: int) -> None:
    eventually(lambda: mapped[:turn] == b"x" * turn, f"an old mapping in turn {turn}")
    mapped[turn] = ord("x")
    mapped.flush()


def mappings_in_turn(a: Path, b: Path, rounds: int) -> None:
    """Both mounts keep one page mapped, and change different bytes of it."""
    (a / "file").write_bytes(bytes(4096))
    with open(a / "file", "r+b") as first, open(b / "file", "r+b") as second:
        mappings = [mmap.mmap(file.fileno(), 0) for file in (first, second)]
        for turn in range(rounds):
            take_turn(mappings[turn % 2], turn)
    assert (a / "file").read_bytes() == (b"x" * rounds).ljust(4096, b"\0")


def closed_mapping(a: Path, b: Path, rounds: int) -> None:
    """No close follows the write-back. A second mapping delays the release, which would commit it too."""
    libc = ctypes.CDLL(None)
    libc.mmap.restype = ctypes.c_void_p
    (a / "file").write_bytes(bytes(4096))
    for turn in range(1, 1 + rounds):
        fd = os.open(a / "file", os.O_RDWR)
        kept = libc.mmap(None, 4096, mmap.PROT_READ, mmap.MAP_PRIVATE, fd, ctypes.c_long(0))
        address = libc.mmap(None, 4096, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
        os.close(fd)
        ctypes.memset(address, turn % 256, 4096)
        libc.munmap(ctypes.c_void_p(address), 4096)
        assert (b / "file").read_bytes() == bytes([turn % 256]) * 4096, f"old content in turn {turn}"
        libc.munmap(ctypes.c_void_p(kept), 4096)


def commits(node: str) -> int:
    command = os.environ["SHOAL"], "-d", node, "metrics"
    lines = subprocess.check_output(command, text=True).splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith('shoal_operations_total{operation="fs_change"'))


def dirty_mapping(a: Path, b: Path, _rounds: int) -> None:
    """Neither an msync nor the drop after another machine's change commits a mapping page by page."""
    pages, node = 2048, os.environ["FIRST_NODE"]
    before = commits(node)  # Its child process would close the file.
    fd = os.open(a / "file", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, 2 * pages * 4096)
    with mmap.mmap(fd, 0) as mapped:
        mapped[:: 2 * 4096] = b"1" * pages
        mapped.flush()
        assert commits(node) - before < pages / 32, "an msync commits a few pages at a time"

        os.close(fd)
        before = commits(node)
        mapped[:: 2 * 4096] = b"2" * pages
        (b / "file").chmod(0o640)
        eventually(lambda: (b / "file").read_bytes()[:: 2 * 4096] == b"2" * pages, "a dropped page is not committed")
        assert commits(node) - before < pages / 2, "a drop commits each page"


def reopened_lock(a, b, _rounds):
    """The release of a lock is still waiting for a write when the next open file takes the lock."""
    writer = os.open(a / "file", os.O_WRONLY | os.O_CREAT)
    for _ in range(4):
        with open(a / "file") as first:
            fcntl.flock(first, fcntl.LOCK_EX)
            os.pwrite(writer, os.urandom(MIB), 0)
        with open(a / "file") as second, open(b / "file") as rival:
            fcntl.flock(second, fcntl.LOCK_EX)
            os.fsync(writer)
            fails(errno.EAGAIN, fcntl.flock, rival, fcntl.LOCK_EX | fcntl.LOCK_NB)


def buffered_stat(a, b, _rounds):
    """tar --sparse does not read a file without blocks."""
    fd = os.open(a / "file", os.O_WRONLY | os.O_CREAT)
    os.ftruncate(fd, 8 * MIB)
    os.pwrite(fd, b"in a hole", 2 * MIB + 5000)
    os.setxattr(fd, "user.later", b"")
    buffered = os.fstat(fd)
    assert buffered.st_blocks > 0 and buffered.st_ctime_ns != buffered.st_mtime_ns
    os.fsync(fd)
    for committed in (os.fstat(fd), (b / "file").stat()):
        for field in ("st_size", "st_blocks", "st_mtime_ns", "st_ctime_ns"):
            assert getattr(buffered, field) == getattr(committed, field), field


def upgrade(top, _number, barrier):
    signal.alarm(120)
    with open(top / "file") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        barrier.wait(60)
        fcntl.flock(file, fcntl.LOCK_EX)


def upgrades(a, b, _rounds):
    (a / "file").touch()
    on_both(upgrade, a, b)


def write_all(fd: int, content: bytes) -> None:
    while content:
        content = content[os.write(fd, content) :]


def over_quota(a, _b, _rounds):
    """A's bucket has a quota of 3 MB."""
    (a / "document").write_text("good")
    draft = os.open(a / "draft", os.O_WRONLY | os.O_CREAT)
    fails(errno.EDQUOT, write_all, draft, os.urandom(4 * MIB))
    for _ in range(2):
        fails(errno.EDQUOT, os.rename, a / "draft", a / "document")
    fails(errno.EDQUOT, os.close, os.dup(draft))
    fails(errno.EDQUOT, os.fsync, draft)
    assert (a / "document").read_text() == "good"
    os.ftruncate(draft, 0)

    # A shell ignores the result of close.
    closed = os.open(a / "closed", os.O_WRONLY | os.O_CREAT)
    (a / "filler").write_bytes(os.urandom(2_900_000))
    fails(errno.EDQUOT, os.pwrite, closed, b"new", MIB // 2)
    fails(errno.EDQUOT, os.close, closed)
    fails(errno.EDQUOT, os.rename, a / "closed", a / "document")
    assert (a / "document").read_text() == "good"
    fails(errno.EDQUOT, os.pwrite, draft, b"known to fail", MIB // 2)
    (a / "closed").write_text("better")
    os.rename(a / "closed", a / "document")


def lost_lock(a, b, _rounds):
    """Stops mount A, whose process is $MOUNT_PID, while it has a lock and a buffered write."""
    pid = int(os.environ["MOUNT_PID"])
    released = os.open(a / "released", os.O_RDWR | os.O_CREAT)
    fcntl.lockf(released, fcntl.LOCK_EX, 10, 5)
    fcntl.lockf(released, fcntl.LOCK_UN, 10, 5)
    os.write(released, b"kept")
    holder = os.open(a / "file", os.O_RDWR | os.O_CREAT)
    fcntl.flock(holder, fcntl.LOCK_EX)
    os.write(holder, b"too late")
    os.kill(pid, signal.SIGSTOP)
    try:
        since = time.monotonic()
        with open(b / "file", "r+") as successor:
            fcntl.flock(successor, fcntl.LOCK_EX)
            print(f"the lock was free after {time.monotonic() - since:.1f} s")
            successor.write("next")
    finally:
        os.kill(pid, signal.SIGCONT)
    fails(errno.EIO, os.fsync, holder)
    fails(errno.EIO, os.write, holder, b"more")
    fails(errno.EIO, os.close, holder)
    os.close(released)
    assert (b / "released").read_text() == "kept"
    assert (a / "file").read_text() == (b / "file").read_text() == "next"


if __name__ == "__main__":
    check, first_mount, second_mount, round_count = sys.argv[1:]
    Path(first_mount, check).mkdir()
    globals()[check](Path(first_mount, check), Path(second_mount, check), int(round_count))
