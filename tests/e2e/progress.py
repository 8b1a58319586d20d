"""The checks of test_progress.sh. The nodes 1 to 3 form a swarm, and 4, 5 and 6 each found an empty one."""

import contextlib
import os
import re
import shutil
import struct
import subprocess
import termios
from concurrent.futures import ThreadPoolExecutor
from fcntl import ioctl
from pathlib import Path

SHOAL = os.environ["SHOAL"]
ERASE = "\r\033[K"
WHOLE = "5 of 5 files  1.5 MiB of 1.5 MiB  100 %"


def piped(line: str) -> subprocess.CompletedProcess[str]:
    result = subprocess.run([SHOAL, *line.split()], capture_output=True, text=True, check=False)
    assert result.returncode == 0, (line, result.stderr)
    return result


def drawn(line: str, columns: int = 120) -> list[str]:
    """Returns each state of the progress line. Only standard error is a terminal."""
    master, slave = os.openpty()
    ioctl(slave, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
    env = {**os.environ, "LD_PRELOAD": os.environ["SLOW_TERMINAL"]}
    child = subprocess.Popen([SHOAL, *line.split()], stdout=subprocess.DEVNULL, stderr=slave, env=env)
    os.close(slave)
    screen = b""
    with contextlib.suppress(OSError):
        while more := os.read(master, 65536):
            screen += more
            if "--watch" in line and b"100 %" in screen:
                child.terminate()
    os.close(master)
    assert child.wait() == 0, (line, screen)
    *states, rest = screen.decode().split(ERASE)
    assert " left" not in rest, f"{line} has not erased its line: {rest}"
    return [state for state in states if state and "\n" not in state]


def check(line: str, end: str = WHOLE, columns: int = 120) -> None:
    states = drawn(line, columns)
    assert states, line
    assert end in states[-1], (line, states)
    assert all(len(state) < columns for state in states), (line, states)
    assert any(re.search(r"\b[1-9]\d? %.* \d+:\d\d left$", state) for state in states), (line, states)


def check_all(*cases: tuple) -> None:
    with ThreadPoolExecutor(len(cases)) as pool:
        list(pool.map(lambda case: check(*case), cases))


def make_tree(name: str, count: int = 5) -> str:
    """Returns its files, as words. They have 1.5 MiB if there are five."""
    Path(name).mkdir()
    for i, size in enumerate([0, 100, 300_000, 200_000, 1_072_764][:count]):
        Path(f"{name}/{i}").write_bytes(os.urandom(size))
    return " ".join(f"{name}/{i}" for i in range(count))


def check_transfers() -> None:
    files = make_tree("tree")
    make_tree("watched")
    make_tree("both", 3)
    Path("named").mkdir()
    for line in "put -r tree tree/", "put -r tree moved/", "put -r tree surplus/", "put tree/3 tree/4 both/":
        piped(line)
    make_tree("small", 1)
    check_all(
        ("put -r tree put/",),
        (f"put {files} named/",),
        ("put tree/4 single/", "1.0 MiB of 1.0 MiB  100 %"),
        ("get -r tree/ got",),
        (f"get {files} named",),
        ("sync tree synced/",),
        ("sync --back back tree/",),
        ("sync --delete --no-hold small surplus/", "5 of 5 files"),
        ("sync --watch watched watched/",),
        ("sync --two-way both both/",),
        ("check tree tree/",),
        ("check --download tree tree/",),
        ("cp -r tree/ copied/", "5 of 5 files  100 %"),
        (f"cp {files} copies/", "5 of 5 files  100 %"),
        ("mv -r moved/ arrived/", "5 of 5 files  100 %"),
        ("put -r tree narrow/", "100 %  0:01 left", 20),
        ("put -r tree usual/a-folder-with-a-rather-long-name/", WHOLE, 80),
    )
    assert drawn("put -q -r tree quiet/") == []
    assert piped("put -r tree piped/").stderr == ""


def check_counts() -> None:
    """These commands begin before they know the total."""
    for line in "rm -r piped/", "undo -r piped/":
        assert drawn(line)[-1] == "piped/  5 files", line
    assert drawn("rm -q -r piped/") == []


def check_backups() -> None:
    """The swarm has an ordinary bucket and a file system."""
    for line in "put -d 4 tree/0 tree/1 tree/4 flat/", "bucket -d 4 create disk layout=fs", "put -d 4 tree/2 tree/3 disk/":
        piped(line)
    end = "1.5 MiB of 1.5 MiB  100 %"
    check("backup -d 4 saved", end)
    for i in range(1, 6):  # A restore locks its backup.
        shutil.copytree("saved", f"saved-{i}")
    check_all(
        ("restore -d 5 saved", end),
        ("restore -d 6 --merge saved-1", end),
        ("restore saved-2 flat disk", end),
        ("restore --to restored saved-3", end),
        ("restore --to-folder restored/ saved-4", end),
        ("restore --verify saved-5", end),
        ("import " + " ".join(map(str, Path("old").glob("?"))), "100 %"),
    )


def overwrite(writer: int) -> None:
    """A follower may serve a lookup after the put that follows it."""
    put = f"put -v -d {writer % 3 + 1} 1.pid race-{writer}/a"
    assert "(a new bucket); replaced none" in piped(put).stderr
    for _ in range(30):
        line = piped(put).stderr
        assert "; replaced 1" in line, line


def check_early_lookups() -> None:
    """The lookups for several files are sent ahead of their changes, and still count correctly."""
    files = make_tree("several")
    piped("bucket create limited files=100")
    for folder in "ahead/", "limited/":
        piped(f"put several/1 several/4 {folder}")
        assert "replaced 2" in piped(f"put -v {files} {folder}").stderr
    piped("rm ahead/1")
    assert "replaced 2" in piped("cp -v limited/0 limited/1 limited/2 ahead/").stderr


with ThreadPoolExecutor(6) as writers:
    list(writers.map(overwrite, range(6)))
check_early_lookups()
check_transfers()
check_counts()
check_backups()
