"""logs.py SHOAL LOGROTATE_FILE: the cases of test_logs.sh. It runs in a mount namespace of its own."""

import contextlib
import fcntl
import gzip
import http.client
import itertools
import os
import re
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from waiting import LIMIT_S, wait_for

SHOAL, PACKAGED_RULE = sys.argv[1], Path(sys.argv[2])
QUEUE_BYTES = 16 << 20
PADDING = "x" * 4000
ACCESS_LINE = re.compile(r"\S+Z 127\.0\.0\.1 GET /logged/(\d+)/x* \d+ 0 \d+ [\d.]+( \S+){1,5}")
serials = itertools.count()
processes: list[subprocess.Popen[bytes]] = []


def shoal(*words: str) -> bool:
    return subprocess.run([SHOAL, *words], capture_output=True, timeout=LIMIT_S, check=False).returncode == 0


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


class Server:
    """A command whose standard output and standard error are `output`. `work` waits until it has done its job."""

    def __init__(self, kind: str, output: int, *options: str) -> None:
        self.kind, self.port, self.name = kind, free_port(), f"{kind}-{next(serials)}"
        self.folder = Path(self.name).resolve()
        self.folder.mkdir()
        listen, folder = f"127.0.0.1:{self.port}", str(self.folder)
        if kind == "node":
            assert shoal("init", "-d", folder, "--arcs", "1", "--replicas", "1")
        words = {
            "node": f"node -d {folder} --listen {listen}",
            "serve": f"serve -d {folder} --listen 127.0.0.1:0 --s3-listen {listen} --web-listen 127.0.0.1:0"
            " --probe-listen 127.0.0.1:0",
            "mount": f"mount --foreground files {folder}",
            "agent": f"agent --user nobody --trust trust --name {self.name} --pool {self.name} --dir {folder}",
            "sync": f"sync --watch -v {folder} {self.name}/",
            "service": f"service register {self.name} {listen} --foreground --every 100ms --fall 1 --rise 1 --check",
        }.get(kind, f"{kind} --listen {listen}").split()
        if kind == "service":
            words.append(f"test -e {folder}/up")
        self.process = subprocess.Popen([SHOAL, *words, *options], stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        processes.append(self.process)
        self.work()

    def await_that(self, condition: Callable[[], object]) -> None:
        def holds() -> object:
            assert self.process.poll() is None, f"{self.name} has exited"
            return condition()

        wait_for(f"{self.name} works", holds, tolerate=(OSError, http.client.HTTPException))

    def responds(self, request: bytes) -> bool:
        with socket.create_connection(("127.0.0.1", self.port), LIMIT_S) as connection:
            connection.sendall(request)
            return connection.recv(1) != b""

    def work(self) -> None:
        file = self.folder / f"file-{next(serials)}"
        if self.kind == "node":
            self.await_that(lambda: shoal("invite", "-d", str(self.folder)))
        elif self.kind == "mount":
            self.await_that(lambda: os.path.ismount(self.folder))
            assert (self.folder / "trust").read_text()
        elif self.kind == "agent":
            self.await_that(lambda: shoal("run", "--pool", self.name, "--", "true"))
        elif self.kind == "sync":
            file.write_text("text")
            self.await_that(lambda: shoal("stat", f"{self.name}/{file.name}"))
        elif self.kind == "service":
            (self.folder / "up").unlink(missing_ok=True)
            self.await_that(lambda: not shoal("service", "resolve", self.name))
            (self.folder / "up").touch()
            self.await_that(lambda: shoal("service", "resolve", self.name))
        elif self.kind == "dns":
            self.await_that(lambda: self.responds(b"\0\x17\0\1\0\0\0\1\0\0\0\0\0\0\5shoal\0\0\6\0\1"))
        elif self.kind == "etcd":
            self.await_that(lambda: self.responds(b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"))
        else:
            self.await_that(lambda: self.responds(b"GET /_shoal/health HTTP/1.1\r\nHost: localhost\r\n\r\n"))

    def request(self, numbers: Iterator[int], padding: str = "") -> int:
        """Returns the number of requests, each of which has had its response."""
        count = 0
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=LIMIT_S)) as connection:
            for count, number in enumerate(numbers, 1):  # noqa: B007
                connection.request("GET", f"/logged/{number}/{padding}")
                connection.getresponse().read()
        return count

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(LIMIT_S) == 0, self.name


def append_to(path: Path) -> int:
    return os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)


def full_pipe() -> tuple[int, int]:
    reader, writer = os.pipe()
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    return reader, writer


def full_disk(name: str) -> Path:
    """Returns a folder with one free page. Deleting its file `filler` frees the disk."""
    disk = Path(name).resolve()
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m,mode=755", "tmpfs", disk], check=True)
    (disk / "filler").write_bytes(bytes((2 << 20) - os.sysconf("SC_PAGE_SIZE")))
    return disk


def rotate(log: Path) -> None:
    """Runs the packaged rule on this log."""
    rule = log.with_suffix(".rule")
    rule.write_text(re.sub(r"^/var/log/.* \{$", f"{log.resolve()} {{", PACKAGED_RULE.read_text(), flags=re.MULTILINE))
    result = subprocess.run(["logrotate", "-f", "-s", log.with_suffix(".state"), rule], capture_output=True, check=True)
    assert not result.stderr, result.stderr


def logged_requests(text: str) -> list[int]:
    assert text.endswith("\n"), text[-200:]
    lines = [line for line in text.splitlines() if "/logged/" in line]
    assert all(ACCESS_LINE.fullmatch(line) for line in lines), [x for x in lines if not ACCESS_LINE.fullmatch(x)][:3]
    return sorted(int(line.split("/")[2]) for line in lines)


def dropped_in(log: Path) -> int:
    return sum(map(int, re.findall(r"(\d+) lines of .* were dropped", log.read_text())))


# ---- the standard streams of each command ----


def survives_paused_reader(kind: str) -> None:
    server = Server(kind, full_pipe()[1])
    server.work()
    server.stop()


def survives_full_disk(kind: str) -> None:
    log = full_disk(f"disk-{kind}") / "log"
    start = "-" * (os.sysconf("SC_PAGE_SIZE") - 4) + "\n"  # The first line is cut after three bytes.
    log.write_text(start)
    server = Server(kind, append_to(log))
    wait_for("the disk is full", lambda: log.stat().st_size > len(start))
    server.work()
    (log.parent / "filler").unlink()
    server.stop()
    text = log.read_text().removeprefix(start)
    assert "cannot write this log: No space left" in text, text
    assert "dropped" not in text, text
    assert all(re.match(r"(ready|serving|shoal): |\d{4}-\S+Z |store sync-|service-\d+ |founded: ", x) for x in text.splitlines())
    assert re.search(r"^(ready: |shoal: mount files: |store sync-|\S+Z whole tree|service-\d+ )", text, re.MULTILINE), text


def follows_rotation(kind: str) -> None:
    log = Path(f"rotated-{kind}.log")
    server = Server(kind, append_to(log))
    wait_for("the first line", log.read_text)
    rotate(log)
    if kind in ("sync", "service"):  # SIGHUP ends these.
        server.work()
        wait_for("a line in the new file", log.read_text)
        server.process.send_signal(signal.SIGHUP)
        assert server.process.wait(LIMIT_S) == 0
        return
    for _ in range(2):
        server.process.send_signal(signal.SIGHUP)
        streams = [Path(f"/proc/{server.process.pid}/fd/{fd}") for fd in (1, 2)]
        server.await_that(lambda streams=streams: all(map(log.samefile, streams)))
        log.rename(f"{log}.{next(serials)}.old")
    server.work()
    server.stop()


def ends_with_its_reader(kind: str) -> None:
    reader, writer = os.pipe()
    server = Server(kind, writer)
    os.close(reader)
    (server.folder / "last").touch()
    assert server.process.wait(LIMIT_S) == -signal.SIGPIPE


def survives_its_reader(kind: str) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    server = Server(kind, writer)
    server.work()
    server.stop()


# ---- access logs ----


def log_option(kind: str) -> str:
    return "--s3-access-log" if kind == "serve" else "--access-log"


def counts_lines_that_a_paused_reader_misses(kind: str) -> None:
    errors, pipe = Path(f"paused-{kind}.log"), Path(f"paused-{kind}.pipe")
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)) as reader:
        server = Server(kind, append_to(errors), log_option(kind), str(pipe))
        sent = server.request(iter(range(QUEUE_BYTES // len(PADDING) + 100)), PADDING)
        wait_for("a warning", lambda: "dropping lines of the access log" in errors.read_text())
        os.set_blocking(reader.fileno(), True)
        with ThreadPoolExecutor() as pool:
            text = pool.submit(reader.read)
            dropped = wait_for("the count", lambda: dropped_in(errors))
            server.request(iter([sent]))
            server.stop()
    assert logged_requests(text.result()) == [*range(sent - dropped), sent]


def serves_while_standard_output_is_paused(kind: str) -> None:
    server = Server(kind, full_pipe()[1], log_option(kind), "-")
    server.request(iter(range(700)))
    server.work()
    server.stop()


def keeps_lines_while_the_disk_is_full(kind: str) -> None:
    errors, log = Path(f"full-{kind}.log"), full_disk(f"access-{kind}") / "log"
    server = Server(kind, append_to(errors), log_option(kind), str(log))
    server.request(iter(range(200)))
    wait_for("a warning", lambda: "cannot write the access log: No space left" in errors.read_text())
    (log.parent / "filler").unlink()
    server.request(iter(range(200, 300)))
    wait_for("all lines", lambda: "/logged/299/" in log.read_text())
    server.request(iter(range(300, 900)), PADDING)  # These fill the disk again.
    server.stop()
    kept = logged_requests(log.read_text())
    assert kept == list(range(900 - dropped_in(errors))), (len(kept), errors.read_text())
    assert 300 < len(kept) < 900


def loses_no_line_in_rotations(kind: str) -> None:
    log = Path(f"access-{kind}.log")
    server = Server(kind, append_to(Path(f"busy-{kind}.log")), log_option(kind), str(log))
    numbers, enough = itertools.count(), threading.Event()
    with ThreadPoolExecutor() as pool:
        loads = [pool.submit(server.request, (next(numbers) for _ in iter(enough.is_set, True))) for _ in range(2)]
        try:
            for turn in range(4):
                wait_for("lines in the new file", lambda: "/logged/" in log.read_text(), tolerate=(OSError,))
                if turn < 3:
                    rotate(log)
                else:
                    log.rename(f"{log}.moved")
                    server.process.send_signal(signal.SIGHUP)
                    wait_for("the file returns", log.exists)
        finally:
            enough.set()
    server.stop()
    files = [path.read_bytes() for path in Path().glob(f"{log}*")]
    text = b"".join(gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data for data in files).decode()
    assert len(files) == 5
    assert logged_requests(text) == list(range(sum(load.result() for load in loads)))


def keeps_all_rotated_logs(name: str) -> None:
    log, weeks = Path(f"{name}.log"), 60
    for week in range(weeks):
        log.write_text(f"{week}\n")
        rotate(log)
    assert len(list(Path().glob(f"{log}.*.gz"))) == weeks - 1


def check(case: Callable[[str], None], kinds: str) -> None:
    with ThreadPoolExecutor(9) as pool:
        list(pool.map(case, kinds.split()))
    print(f"ok: {case.__name__.replace('_', ' ')}: {kinds}", flush=True)


def main() -> None:
    Path("trust").write_bytes(subprocess.run([SHOAL, "job", "key"], capture_output=True, check=True).stdout)
    assert shoal("put", "trust", "files/")  # The mount of an ordinary bucket logs a line.
    for case in survives_paused_reader, survives_full_disk, follows_rotation:
        check(case, "node serve s3 web etcd dns mount agent sync service")
    check(keeps_all_rotated_logs, "audit")
    check(ends_with_its_reader, "sync")
    check(survives_its_reader, "node serve s3 web etcd dns mount agent")
    for case in (
        counts_lines_that_a_paused_reader_misses,
        serves_while_standard_output_is_paused,
        keeps_lines_while_the_disk_is_full,
        loses_no_line_in_rotations,
    ):
        check(case, "s3 web serve")


try:
    main()
finally:
    for process in processes:
        process.kill()
