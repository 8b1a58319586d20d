"""Measures Shoal beside its peers on this machine, and prints the medians and the project's targets as Markdown.

    cmake --build build/release --target shoal bench_s3 bench_router bench_hard_disk hang_disk
    apt-get install awscli e2fsprogs fuse3 git golang-go golang-etcd-server-dev iproute2 npm python3-matplotlib
    apt-get install rclone rsync
    micromamba create -y -p build/peers -c conda-forge minio-server garage seaweedfs
    # These two need the release of Go that tests/etcd/go.mod names, such as conda-forge's. Debian's is too old.
    go -C tests/etcd build -o "$PWD/build/peers/bin/etcd" go.etcd.io/etcd/server/v3
    go -C tests/etcd build -o "$PWD/build/release/etcd_bench" ./bench
    /usr/bin/python3 -B tests/bench/versus --peers build/peers/bin

The systems take turns, each from empty directories, and the order is reversed in every round. They run in a network
namespace without a route to the outside. That, the mounts and the cold caches need root. The full scale needs 60 GiB of disk.
Each table is printed after its last round, so an interrupted run can be completed with --cases.
`--cases hardware` runs on modelled hard disks and links, and needs only MinIO and rsync.
`--cases restarts` needs only etcd and MinIO. Its first run writes 11 GB to --data-sets, with the oldest of the given
programs. Each turn gets a copy in memory, and later runs reuse them.
`--cases folders,far-folders` also needs the targets bench_library and libshoal, curl, conda-forge's minio-client in PATH,
and a Python with fsspec and s3fs.
`--cases photos` also needs rclone and aws, and 5 GiB of memory for a filled disk.
The exit status is 1 if a turn fails, or if a main figure is a quarter worse than that of --baseline in the same run.
"""

import argparse
import ctypes
import dataclasses
import itertools
import math
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterator
from functools import partial
from pathlib import Path

import manual
import meter
import report
import restarts
from cases import CASES, FOLDERS, GROUPS
from systems import ALIAS, SYSTEMS, Failure, Setup
from workload import Plan

TOP = Path(__file__).resolve().parents[3]
PAGE = TOP / "tests/bench/RESULTS.md"
CHART = TOP / "cli/manual/performance.svg"
CLONE_NEWNET, CLONE_NEWNS = 0x40000000, 0x20000
DEFAULT_SYSTEMS = "shoal,coded,encrypted,warm,minio,minio-tls,garage,seaweedfs,etcd,rsync"


def absolute(text: str) -> Path:
    return Path(text).resolve()


def words_of(text: str) -> tuple[str, ...]:
    return tuple(text.lower().replace(",", " ").split())


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "versus", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--cases", default=",".join(CASES), help=f"run only some of: {', '.join([*CASES, *GROUPS])}")
    add("--systems", default=DEFAULT_SYSTEMS, help=f"choose from {', '.join(SYSTEMS)} (default %(default)s)")
    add("--interfaces", type=words_of, default=(), help="in the cases of folders, use only these, such as fsspec,s3")
    add("--rounds", type=int, default=5, help="take the median of this many turns (default 5)")
    add("--scale", type=float, default=1, help="multiply the amounts of data, such as the large file's 1 GiB")
    add("--seconds", type=int, default=3, help="run each stream of requests for this long (default 3)")
    add("--build", type=absolute, default=TOP / "build/release", help="use this build (default build/release)")
    add("--baseline", type=absolute, help="use this program for old and its kinds, and judge the build against it")
    add("--older", type=absolute, help="use this program for older, a second baseline")
    add("--peers", type=absolute, help="find the peers' programs in this directory, or else in PATH")
    add("--dir", type=absolute, default=Path("/var/tmp"), help="store the data on this disk (default /var/tmp)")
    add("--data-sets", type=absolute, default=TOP / "build/data-sets", help="keep them here (default build/data-sets)")
    add("--spread", action="store_true", help="print the lowest and the highest figure beside each median")
    add("--write-manual", action="store_true", help="replace the tables of RESULTS.md, and the manual's chart")
    options = parser.parse_args()

    def choose(text: str, known: Collection[str]) -> list[str]:
        names = [name for word in words_of(text) for name in GROUPS.get(word, [word])]
        for name in names:
            if name not in known:
                parser.error(f"'{name}' is not one of {', '.join(known)}")
        return [name for name in known if name in names]

    options.cases, options.systems = choose(options.cases, CASES), choose(options.systems, SYSTEMS)
    if not all(0 < value < math.inf for value in (options.rounds, options.scale, options.seconds)):
        parser.error("--rounds, --scale and --seconds must be positive")
    if options.write_manual and not set(options.systems).issuperset(DEFAULT_SYSTEMS.split(",")):
        parser.error("--write-manual needs all the default systems; it omits the columns of any others")
    if not any(list_turns(options)):
        parser.error("none of these cases applies to these systems")
    return options


def list_turns(options: argparse.Namespace) -> Iterator[tuple[str, list[str]]]:
    """Yields a system and the cases that share one start of it. Figures that are compared are taken close together."""
    setups = dict.fromkeys(CASES[case].setup for case in options.cases)
    for setup, round_index in itertools.product(setups, range(options.rounds)):
        cases = [case for case in options.cases if round_index == 0 or not CASES[case].repeats_itself]
        for name in reversed(SYSTEMS) if round_index % 2 else SYSTEMS:
            own = [case for case in cases if CASES[case].setup == setup and name in CASES[case].systems]
            if name in options.systems:
                chosen = own
            elif options.baseline and SYSTEMS[name].program == "baseline":
                chosen = [case for case in own if report.needs_baseline(case, name, options.systems)]
            else:
                continue
            if chosen:
                yield name, chosen


def find_program(options: argparse.Namespace, name: str) -> Path:
    program = SYSTEMS[name].program
    builds = {"shoal": options.build / "shoal", "baseline": options.baseline, "older": options.older}
    wanted = builds.get(program, program)
    if not wanted:
        raise Failure(f"the system {name} needs --{program}")
    found = shutil.which(str(wanted), path=options.peers) or shutil.which(str(wanted))
    if not found:
        raise Failure(f"cannot find the program {wanted}; see --help, or leave {name} out of --systems")
    return Path(found).absolute()


def isolate() -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET | CLONE_NEWNS) != 0:
        raise Failure(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}; run as root")
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", ALIAS, "dev", "lo"], check=True)


def find_image(options: argparse.Namespace, name: str, setup: Setup, plan: Plan) -> Path | None:
    """Prepares the setup's data set if it is missing. All builds of Shoal share one, so the oldest must write it."""
    if not setup.data_set:
        return None
    data_set = dataclasses.replace(setup.data_set, count=plan.scaled(setup.data_set.count))
    writer, program = name, find_program(options, name)
    if SYSTEMS[name].program in ("shoal", "baseline", "older"):
        writer, program = "shoal", options.older or options.baseline or program
    image = options.data_sets / f"{writer}-{data_set.count}x{data_set.size}.img"
    if not image.exists():
        print(f"preparing {image}", file=sys.stderr)
        with tempfile.TemporaryDirectory(prefix="shoal-bench.", dir=options.dir) as folder:
            restarts.prepare(SYSTEMS[writer].kind(program, options.build, Path(folder), setup), data_set, image)
    return image


def run_turn(options: argparse.Namespace, name: str, cases: list[str], samples: report.Samples) -> bool:
    """Returns false after a failure, which costs only the rest of this turn."""
    setup, plan = CASES[cases[0]].setup, Plan(options.scale, options.seconds, options.rounds, options.interfaces)
    with tempfile.TemporaryDirectory(prefix="shoal-bench.", dir=options.dir) as folder:
        subprocess.run(["sync", "-f", folder], check=True)  # the removal of the previous turn's files
        system = SYSTEMS[name].kind(find_program(options, name), options.build, Path(folder), setup)
        try:
            system.start_hardware(find_image(options, name, setup, plan))
            if not setup.data_set:
                system.start()
                meter.settle(system.pids)
            for case in cases:
                for row, value in CASES[case].run(system, plan):
                    print(f"{name}: {case}: {row}: {report.number(value)}", file=sys.stderr)
                    samples.setdefault(case, {}).setdefault(row, {}).setdefault(name, []).append(value)
        except (Failure, OSError, subprocess.SubprocessError) as error:
            print(f"versus: {name}: {error}", file=sys.stderr)
            for log in sorted(system.folder.glob("*.log")):
                print(f"{log.name}:", *log.read_text().splitlines()[-5:], sep="\n    ", file=sys.stderr)
            return False
        finally:
            system.stop()
    return True


def main() -> None:
    options = parse_options()
    turns = list(list_turns(options))
    for name, _ in turns:
        find_program(options, name)
    tools = "bench_s3", "bench_router", "bench_hard_disk", "libhang_disk.so"
    uses_etcd_bench = any(
        case in ("gateway", "lag2", "lag20") or (name == "etcd" and case in GROUPS["restarts"])
        for name, cases in turns
        for case in cases
    )
    for tool in (*tools, *(["etcd_bench"] if uses_etcd_bench else [])):
        if not (options.build / tool).exists():
            raise Failure(f"{options.build / tool} does not exist; see --help")
    file_system = subprocess.check_output(["df", "--output=fstype", options.dir], text=True).split()[-1]
    if file_system in ("tmpfs", "ramfs"):
        raise Failure(f"{options.dir} is in memory, where nothing is durable; choose a disk with --dir")
    machine = manual.describe_machine(file_system)
    if options.write_manual:
        manual.check(PAGE, options.cases)
    isolate()
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    flags = f"--rounds {options.rounds} --scale {options.scale:g} --seconds {options.seconds}"
    print(f"Medians of `versus {flags}`. {machine}\n")

    samples: report.Samples = {}
    last_turns = {case: index for index, (_, cases) in enumerate(turns, 1) for case in cases}
    failures = 0
    for index, (name, cases) in enumerate(turns, 1):
        print(f"turn {index} of {len(turns)}", file=sys.stderr)
        if not run_turn(options, name, cases, samples):
            failures += 1
        for case in samples:
            if last_turns[case] == index:
                is_matrix = case in FOLDERS and not options.spread
                table = report.matrices if is_matrix else partial(report.case_table, shows_spread=options.spread)
                print(table(samples, case), flush=True)

    print(report.target_table(samples), end="")
    if failures:
        raise Failure(f"{failures} of {len(turns)} turns failed, so the tables are incomplete")
    if options.write_manual:
        versions = {
            name: f"{SYSTEMS[name].title.split(',')[0]} {manual.version(find_program(options, name))}"
            for name, _ in turns
        }
        manual.write(PAGE, report.select(samples, DEFAULT_SYSTEMS.split(",")), flags, versions, machine)
        manual.draw_chart(PAGE.read_text(), CHART)
    if report.has_regressed(samples):
        raise Failure("a figure is a quarter worse than the baseline's; repeat its case on an idle machine")


if __name__ == "__main__":
    try:
        main()
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        sys.exit(f"versus: {failure}")
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
