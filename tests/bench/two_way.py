"""Keeps two directories equal with 'shoal sync --two-way --watch', Syncthing and Unison, and prints the costs as tables.

The peers and the tools come from Debian: apt-get install syncthing unison iproute2 strace.
The case 'scale' compares Shoal's costs in a small and a large tree. Unison has only the rows of 'changes'.
Everything runs in a network namespace of its own, and on tmpfs. $SHOAL is the program.
"""

import argparse
import contextlib
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from versus import meter

SHOAL = os.environ.get("SHOAL", str(Path(__file__).resolve().parents[2] / "build/release/shoal"))
FILES = 10_000
CHANGES = 5  # of each small kind
AFTERMATH_S = 2  # The passes that follow a change belong to its cost.
CONFLICT_S = 15
TIMEOUT_S = 900
MIB = 1 << 20
PHOTO_BYTES = 4_000_000
IMPORTED_PHOTOS = 25
RENAMED_PHOTOS = 15  # 57 MiB
LINK_BYTES_PER_S = 2 * MIB
FEW_FILES = 1000
FLUSH_CALLS = "fsync,fdatasync,syncfs,sync,msync"

SYNCTHING_CONFIG = """<configuration version="36">
<folder id="bench" path="{path}" fsWatcherEnabled="true" fsWatcherDelayS="1" rescanIntervalS="3600">
  <device id="{ids[0]}"/><device id="{ids[1]}"/><maxConflicts>10</maxConflicts>
</folder>
<device id="{ids[0]}"><address>tcp://127.0.0.1:22000</address></device>
<device id="{ids[1]}"><address>tcp://127.0.0.1:22001</address></device>
<gui enabled="false"/>
<options>
  <listenAddress>tcp://127.0.0.1:{port}</listenAddress>
  <globalAnnounceEnabled>false</globalAnnounceEnabled><localAnnounceEnabled>false</localAnnounceEnabled>
  <relaysEnabled>false</relaysEnabled><natEnabled>false</natEnabled><urAccepted>-1</urAccepted>
  <crashReportingEnabled>false</crashReportingEnabled><autoUpgradeIntervalH>0</autoUpgradeIntervalH>
  <startBrowser>false</startBrowser><setLowPriority>false</setLowPriority><reconnectionIntervalS>5</reconnectionIntervalS>
</options>
</configuration>
"""

Figures = dict[str, float | str]


class Pair:
    """Two directories, each with the home of its own machine, and the processes that sync them."""

    def __init__(self, scratch: Path):
        self.scratch = scratch
        self.homes = [scratch / "a", scratch / "b"]
        self.roots = [home / "files" for home in self.homes]
        self.clients: list[subprocess.Popen] = []
        self.nodes: list[subprocess.Popen] = []
        self.traces_flushes = False
        for root in self.roots:
            root.mkdir(parents=True)

    def environment(self, side: int) -> dict[str, str]:
        # STMONITORED saves Syncthing its second process.
        return {"PATH": os.environ["PATH"], "HOME": str(self.homes[side]), "STMONITORED": "1", "STNOUPGRADE": "1"}

    def run(self, side: int, *command: object, text: str = "") -> str:
        words = list(map(str, command))
        return subprocess.check_output(words, env=self.environment(side), input=text, text=True, stderr=subprocess.DEVNULL).strip()

    def start(self, name: str, side: int, *command: object) -> subprocess.Popen:
        with (self.scratch / f"{name}.log").open("w") as log:
            return subprocess.Popen(list(map(str, command)), env=self.environment(side), stdout=log, stderr=log)

    def start_client(self, name: str, side: int, *command: object) -> None:
        # With -D, the client stays a child of this process, and the tracer ends with it.
        tracer = ["strace", "-D", "-f", "--seccomp-bpf", "-e", f"trace={FLUSH_CALLS}", "-o", self.scratch / f"flushes{side}.log"]
        self.clients.append(self.start(f"{name}{side}", side, *(tracer if self.traces_flushes else []), *command))

    def log(self, name: str) -> str:
        return (self.scratch / f"{name}.log").read_text()

    def pids(self) -> list[int]:
        return [process.pid for process in self.clients + self.nodes]

    def wait(self, condition: Callable[[], bool], pause_s: float = 0.02) -> None:
        deadline = time.monotonic() + TIMEOUT_S
        while not condition():
            if time.monotonic() > deadline or any(process.poll() is not None for process in self.clients + self.nodes):
                sys.exit("".join(f"{log.name}: {log.read_text()[-2000:]}\n" for log in self.scratch.glob("*.log")))
            time.sleep(pause_s)

    def has_arrived(self, path: str) -> bool:
        """Whether the second directory has this file as the first one does, or both lack it."""
        states = []
        for root in self.roots:
            try:
                states.append((root / path).read_bytes())
            except FileNotFoundError:
                states.append(None)
        return states[0] == states[1]

    def await_paths(self, paths: list[str], pause_s: float = 0.02) -> None:
        pending = paths[::-1]

        def is_done() -> bool:
            while pending and self.has_arrived(pending[-1]):
                pending.pop()
            return not pending

        self.wait(is_done, pause_s)


def stop(processes: list[subprocess.Popen]) -> None:
    while processes:
        process = processes.pop()
        process.kill()
        process.wait()


@contextlib.contextmanager
def new_pair() -> Iterator[Pair]:
    with tempfile.TemporaryDirectory(prefix="shoal-bench.", dir="/dev/shm") as scratch:
        pair = Pair(Path(scratch))
        try:
            yield pair
        finally:
            stop(pair.clients)
            stop(pair.nodes)


def start_node(pair: Pair) -> None:
    data = pair.scratch / "node"
    pair.run(0, SHOAL, "init", "-d", data)
    pair.nodes.append(pair.start("node", 0, SHOAL, "node", "-d", data, "--listen", "127.0.0.1:22001"))
    pair.wait(lambda: "ready:" in pair.log("node"))
    pair.run(0, SHOAL, "bucket", "create", "-d", data, "docs", "keep=30d")
    for side in (0, 1):
        pair.run(side, SHOAL, "login", text=pair.run(side, SHOAL, "invite", "-d", data, "--client", "--prefix", "docs/family/"))


def start_watcher(pair: Pair, side: int) -> None:
    pair.start_client("watcher", side, SHOAL, "sync", "--two-way", "--watch", pair.roots[side], "docs/family/")


def scan_with_shoal(pair: Pair) -> None:
    """Starts the watchers in turn, so that each lists all files."""
    for side in (0, 1):
        start_watcher(pair, side)
        pair.wait(lambda side=side: "whole tree" in pair.log(f"watcher{side}"), 0.5)


def start_shoal(pair: Pair) -> None:
    start_node(pair)
    start_watcher(pair, 0)
    start_watcher(pair, 1)


def configure_syncthing(pair: Pair) -> None:
    ids = []
    for side, home in enumerate(pair.homes):
        pair.run(side, "syncthing", "generate", "--home", home, "--no-default-folder", "--skip-port-probing")
        ids.append(pair.run(side, "syncthing", "serve", "--home", home, "--device-id"))
    for side, home in enumerate(pair.homes):
        (home / "config.xml").write_text(SYNCTHING_CONFIG.format(path=pair.roots[side], ids=ids, port=22000 + side))


def scan_with_syncthing(pair: Pair) -> None:
    for side, home in enumerate(pair.homes):
        pair.start_client("syncthing", side, "syncthing", "serve", "--home", home, "--no-browser", "--no-restart")
    for sign in ("Completed initial scan", "Established secure connection"):
        pair.wait(lambda sign=sign: sign in pair.log("syncthing0") and sign in pair.log("syncthing1"), 0.5)


def start_syncthing(pair: Pair) -> None:
    configure_syncthing(pair)
    scan_with_syncthing(pair)


def start_unison(pair: Pair) -> None:
    """Debian's package has no watcher, so it polls."""
    pair.clients.append(pair.start("server", 1, "unison", "-socket", 22000, "-listen", "127.0.0.1"))
    pair.wait(lambda: "server started" in pair.log("server"))
    remote = f"socket://127.0.0.1:22000/{pair.roots[1]}"
    pair.clients.append(pair.start("client", 0, "unison", pair.roots[0], remote, "-batch", "-silent", "-times", "-repeat", 1))


SYSTEMS = {"shoal": start_shoal, "syncthing": start_syncthing, "unison": start_unison}
# These can also start their clients a second time.
PREPARATIONS = {"shoal": start_node, "syncthing": configure_syncthing}
SCANS = {"shoal": scan_with_shoal, "syncthing": scan_with_syncthing}


def write_files(pair: Pair, paths: list[str], size: int) -> list[str]:
    for path in paths:
        (pair.roots[0] / path).parent.mkdir(parents=True, exist_ok=True)
        (pair.roots[0] / path).write_bytes(os.urandom(size))
    return paths


def document_paths(count: int) -> list[str]:
    return [f"folder-{i // 100:04}/document-{i % 100:02}.txt" for i in range(count)]


def traffic_kb() -> float:
    words = Path("/proc/net/dev").read_text().split()
    return int(words[words.index("lo:") + 1]) / 1000


def memory_mib(pair: Pair, name: str) -> float:
    return max(meter.field(client.pid, "status", name) for client in pair.clients) / 1024


def measure(pair: Pair, change: Callable[[], object], paths: list[str], pause_s: float = 0.02) -> dict[str, float]:
    cpu_s, kb, began = meter.cpu_seconds(pair.pids()), traffic_kb(), time.monotonic()
    change()
    pair.await_paths(paths, pause_s)
    delay_s = time.monotonic() - began
    time.sleep(AFTERMATH_S)
    return {"s": delay_s, "kB": traffic_kb() - kb, "CPU ms": 1000 * (meter.cpu_seconds(pair.pids()) - cpu_s)}


def measure_each(pair: Pair, change: Callable[[Path], object], paths: list[str]) -> dict[str, float]:
    costs = []
    for i, path in enumerate(paths):
        time.sleep(i / len(paths))  # Each change meets the polls at another time.
        costs.append(measure(pair, lambda path=path: change(pair.roots[0] / path), [path]))
    return {unit: statistics.median(cost[unit] for cost in costs) for unit in costs[0]}


def overwrite(path: Path, size: int = 4096, offset: int = 0) -> None:
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(os.urandom(size))


def measure_rename(pair: Pair, old: str, new: str, paths: list[str]) -> float:
    moved = [path.replace(old, new) for path in paths]
    return measure(pair, lambda: (pair.roots[0] / old).rename(pair.roots[0] / new), moved + paths, 0.2)["kB"]


def measure_idle(pair: Pair, seconds: int) -> Figures:
    cpu_s, kb = [meter.cpu_seconds([client.pid]) for client in pair.clients], traffic_kb()
    time.sleep(seconds)
    spent_s = max(meter.cpu_seconds([client.pid]) - before for client, before in zip(pair.clients, cpu_s, strict=True))
    return {
        "Idle minute, CPU s of a client": spent_s * 60 / seconds,
        "Idle minute, kB": (traffic_kb() - kb) * 60 / seconds,
        "Idle client, MiB": memory_mib(pair, "VmRSS"),
    }


def try_conflict(pair: Pair, path: str) -> str:
    """Both machines edit a file while their clients sleep."""
    edits = [b"first edit", b"second edit"]
    for client in pair.clients:
        client.send_signal(signal.SIGSTOP)
    for root, edit in zip(pair.roots, edits, strict=True):
        (root / path).write_bytes(edit)
    for client in pair.clients:
        client.send_signal(signal.SIGCONT)
    time.sleep(CONFLICT_S)
    kept = [{file.read_bytes() for file in (root / path).parent.iterdir()} & set(edits) for root in pair.roots]
    if kept[0] != kept[1]:
        return "skips"
    return "keeps both" if len(kept[0]) == len(edits) else "overwrites"


def run_changes(name: str, args: argparse.Namespace) -> Figures:
    with new_pair() as pair:
        documents = write_files(pair, document_paths(FILES), 4096)
        photos = write_files(pair, [f"photos/album/{i}.jpg" for i in range(20)], 900_000)
        video = write_files(pair, ["large/video"], 32 * MIB)
        SYSTEMS[name](pair)
        pair.await_paths(documents + photos + video, 0.5)
        time.sleep(5 * AFTERMATH_S)
        first_s = meter.cpu_seconds(pair.pids())
        edit = measure_each(pair, overwrite, documents[:CHANGES])
        return {
            "An edit arrives, s": edit["s"],
            "Edit of 4 KiB, kB": edit["kB"],
            "3 bytes in 32 MiB, kB": measure(pair, lambda: overwrite(pair.roots[0] / video[0], 3, 20_000_000), video, 0.5)["kB"],
            "Rename 32 MiB, kB": measure_rename(pair, "large/video", "large/film", video),
            "Rename 20 photos, kB": measure_rename(pair, "photos/album", "photos/trip", photos),
            **measure_idle(pair, args.idle),
            "First edit after that, kB": measure_each(pair, overwrite, documents[:1])["kB"],
            "First copy, CPU s": first_s,
            "Conflict": try_conflict(pair, documents[-1]),
        }


def await_rest(pair: Pair) -> None:
    time.sleep(AFTERMATH_S)
    meter.settle(pair.pids())


def copy_first(pair: Pair, name: str, paths: list[str]) -> None:
    PREPARATIONS[name](pair)
    SCANS[name](pair)
    pair.await_paths(paths, 0.5)
    await_rest(pair)


def measure_scan(pair: Pair, name: str) -> float:
    """Starts the clients, and returns their peak memory."""
    SCANS[name](pair)
    await_rest(pair)
    return memory_mib(pair, "VmHWM")


@contextlib.contextmanager
def slow_link() -> Iterator[None]:
    """Each direction has its own rate, and a queue of 100 ms. The node has the port of the second Syncthing."""
    commands = ["qdisc add dev lo root handle 1: htb default 2"]
    for direction in (1, 2):
        commands.append(f"class add dev lo parent 1: classid 1:{direction} htb rate {LINK_BYTES_PER_S}bps quantum 1514")
        commands.append(f"qdisc add dev lo parent 1:{direction} bfifo limit {LINK_BYTES_PER_S // 10}")
    commands += [f"filter add dev lo parent 1: protocol ip u32 match ip {port} 0xffff flowid 1:1" for port in ("dport 22001", "sport 22000")]
    mtu = subprocess.check_output(["ip", "link", "show", "lo"], text=True).split()[4]
    subprocess.run(["ip", "link", "set", "lo", "mtu", "1500"], check=True)
    subprocess.run(["tc", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)
    try:
        yield
    finally:
        subprocess.run(["tc", "qdisc", "del", "dev", "lo", "root"], check=True)
        subprocess.run(["ip", "link", "set", "lo", "mtu", mtu], check=True)


def time_crossing_edits(pair: Pair, paths: list[str]) -> list[float]:
    """Each machine edits one of the two files. Returns the delays of their arrivals."""
    began = time.monotonic()
    delays_s: dict[str, float] = {}
    for root, path in zip(pair.roots, paths, strict=True):
        overwrite(root / path, 80)

    def is_done() -> bool:
        for path in paths:
            if path not in delays_s and pair.has_arrived(path):
                delays_s[path] = time.monotonic() - began
        return len(delays_s) == len(paths)

    pair.wait(is_done)
    return [delays_s[path] for path in paths]


def run_import(name: str, _: argparse.Namespace) -> Figures:
    """Both machines edit documents until the photos of the first have arrived."""
    with slow_link(), new_pair() as pair:
        documents = write_files(pair, document_paths(100), 4096)
        copy_first(pair, name, documents)
        began = time.monotonic()
        photos = write_files(pair, [f"photos/{i}.jpg" for i in range(IMPORTED_PHOTOS)], PHOTO_BYTES)
        delays_s = []
        time.sleep(AFTERMATH_S)
        while not all((pair.roots[1] / photo).exists() for photo in photos):
            delays_s.append(time_crossing_edits(pair, documents[:2]))
            time.sleep(AFTERMATH_S)
        pair.await_paths(photos)
        figures: Figures = {"Import of 100 MB at 2 MiB/s, s": time.monotonic() - began}
        for direction, delays in zip(("from", "to"), zip(*delays_s, strict=True), strict=True):
            figures[f"Edit {direction} the importer, median s"] = statistics.median(delays)
            figures[f"Edit {direction} the importer, slowest s"] = max(delays)
        return figures


def run_rename(name: str, _: argparse.Namespace) -> Figures:
    """The figures are those of the machine that follows the rename."""
    with new_pair() as pair:
        photos = write_files(pair, [f"photos/album/{i}.jpg" for i in range(RENAMED_PHOTOS)], PHOTO_BYTES)
        copy_first(pair, name, photos)
        disk_bytes = meter.disk_bytes(pair.homes[1])
        with meter.measure([pair.clients[1].pid]) as cost:
            measure_rename(pair, "photos/album", "photos/trip", photos)
        return {
            "Rename 57 MiB, further MiB on disk": (meter.disk_bytes(pair.homes[1]) - disk_bytes) / MIB,
            "Rename 57 MiB, MiB written": cost.written_bytes / MIB,
        }


def measure_unchanged(name: str, count: int) -> tuple[float, float]:
    """Returns the peak memory of a client that starts and finds no change, and its memory afterwards."""
    with new_pair() as pair:
        copy_first(pair, name, write_files(pair, document_paths(count), 16))
        stop(pair.clients)
        return measure_scan(pair, name), memory_mib(pair, "VmRSS")


def run_memory(name: str, args: argparse.Namespace) -> Figures:
    few_peak_mib, few_idle_mib = measure_unchanged(name, FEW_FILES)
    peak_mib, idle_mib = measure_unchanged(name, args.memory_files)
    return {
        f"Idle client with {FEW_FILES:,} files, MiB": few_idle_mib,
        f"Idle client with {args.memory_files:,} files, MiB": idle_mib,
        "Peak of an unchanged run, kB for each file": (peak_mib - few_peak_mib) * MIB / 1000 / (args.memory_files - FEW_FILES),
    }


def run_flushes(name: str, _: argparse.Namespace) -> Figures:
    with new_pair() as pair:
        pair.traces_flushes = True
        copy_first(pair, name, write_files(pair, document_paths(FEW_FILES), 4096))
        counts = [len(re.findall(r"^\d+ +\w+\(", pair.log(f"flushes{side}"), re.MULTILINE)) for side in (0, 1)]
        return {f"Flushes to send {FEW_FILES:,} files": counts[0], f"Flushes to fetch {FEW_FILES:,} files": counts[1]}


ROWS = {"changes": run_changes, "import": run_import, "rename": run_rename, "memory": run_memory, "flushes": run_flushes}


def run_scale(count: int) -> Figures:
    with new_pair() as pair:
        documents = write_files(pair, document_paths(count), 16) + write_files(pair, ["large/video"], 32 * MIB)
        documents += write_files(pair, [f"photos/{i}.jpg" for i in range(50)], 4 * MIB)
        start_node(pair)
        figures: Figures = {"Peak of the first copy, MiB": measure_scan(pair, "shoal")}
        pair.await_paths(documents)
        for name, change in (("Edit", overwrite), ("Deletion", Path.unlink)):
            cost = measure_each(pair, change, documents[:CHANGES])
            figures |= {f"{name}, {unit}": value for unit, value in cost.items()}
        figures["Idle watcher, MiB"] = memory_mib(pair, "VmRSS")
        stop(pair.clients)
        return figures | {"Peak after a restart, MiB": measure_scan(pair, "shoal")}


def summarize(values: list) -> str:
    if isinstance(values[0], str):
        return " or ".join(sorted(set(values)))
    median = statistics.median(values)
    return f"{median:,.0f}" if median >= 10 else f"{median:.2g}"


def print_table(columns: dict[str, list[Figures]]) -> None:
    if not columns:
        return
    print("| | " + " | ".join(columns) + " |\n|---|" + "---:|" * len(columns))
    for row in next(iter(columns.values()))[0]:
        print(f"| {row} | " + " | ".join(summarize([figures[row] for figures in rounds]) for rounds in columns.values()) + " |")
    print(flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cases", default=",".join([*SYSTEMS, "scale"]), help="default: %(default)s")
    parser.add_argument("--rows", default=",".join(ROWS), help="default: %(default)s")
    parser.add_argument("--rounds", type=int, default=3, help="of each system; default: %(default)s")
    parser.add_argument("--idle", type=int, default=60, help="seconds; default: %(default)s")
    parser.add_argument("--files", type=int, default=200_000, help="of the large tree; default: %(default)s")
    parser.add_argument("--memory-files", type=int, default=50_000, help="for the rows of 'memory'; default: %(default)s")
    args = parser.parse_args()
    cases = args.cases.split(",")
    if unknown := set(cases) - {*SYSTEMS, "scale"} | set(args.rows.split(",")) - set(ROWS):
        parser.error(f"unknown case or rows: {', '.join(sorted(unknown))}")
    if "SHOAL_BENCH_ISOLATED" not in os.environ:
        os.environ["SHOAL_BENCH_ISOLATED"] = "1"
        os.execvp("unshare", ["unshare", "--map-root-user", "--net", sys.executable, "-B", *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))

    for rows in args.rows.split(","):
        systems = SYSTEMS if rows == "changes" else SCANS
        columns: dict[str, list[Figures]] = {name: [] for name in cases if name in systems}
        for _ in range(args.rounds):
            for name, rounds in columns.items():
                rounds.append(ROWS[rows](name, args))
                print(name, rounds[-1], file=sys.stderr)
        print_table(columns)
    if "scale" in cases:
        print_table({f"{count:,} files": [run_scale(count)] for count in (FILES, args.files)})


if __name__ == "__main__":
    main()
