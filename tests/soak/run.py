"""Runs five nodes and every kind of client through an upgrade and a series of faults. See README.md."""

import argparse
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent
sys.dont_write_bytecode = True
sys.path += [str(TESTS / folder) for folder in ("shared", "s3", "bench/versus")]  # the last two for signing.py and meter.py

import audit  # noqa: E402
import clocks  # noqa: E402
import faults  # noqa: E402
import growth  # noqa: E402
from load import Load, Writer  # noqa: E402
from processes import Failure, Refused, daemons, elapsed_s, report, run  # noqa: E402
from routes import S3, Commands, Etcd, Jobs, Mounts  # noqa: E402
from services import MOUNTS, Services  # noqa: E402
from swarm import LAYOUTS, Swarm  # noqa: E402

ARCHIVE_FILES = 24


class Soak:
    def __init__(self, args):
        self.args = args
        self.random = random.Random(args.seed)
        clock = clocks.SuspendingClock(args.suspend) if args.suspend else clocks.RealClock()
        self.swarm = Swarm(args.old, args.arcs, clock)
        self.services = Services(self.swarm)
        self.load = Load(args.rate)
        self.local = [machine.shoal for machine in self.swarm.machines]
        self.archive = Writer("archive", Commands("archive/", self.local), args.seed)

    def recover(self):
        """The next fault may begin during the repair of this one."""
        self.swarm.await_healthy(or_degraded=True)
        self.load.await_progress()

    def store_old_data(self):
        self.swarm.set_layout(self.random.choice(LAYOUTS))
        self.swarm.await_healthy()
        self.services.start()
        routes = dict(
            native=Commands("plain/", self.local),
            remote=Commands("private/", [self.swarm.remote]),
            s3=S3("coded/", self.services.s3_key),
            mount_local=Mounts("local", *MOUNTS),
            mount_remote=Mounts("remote", *reversed(MOUNTS)),
            jobs=Jobs("results/", self.local),
            etcd=Etcd(),
        )
        self.load.writers = [Writer(name, route, self.args.seed) for name, route in routes.items()]
        for number in range(ARCHIVE_FILES):
            self.archive.write(f"k{number}", self.archive.content(self.archive.route.size_max - number))
        for writer in self.load.writers:
            for _ in range(5):
                writer.step()
        report(f"the old release has stored its data, with the roles {', '.join(self.swarm.layout)}")

    def upgrade(self):
        with self.load.running():
            for machine in self.random.sample(self.swarm.machines, len(self.swarm.machines)):
                self.swarm.upgrade(machine, self.args.program)
                self.recover()
                report(f"{machine} runs the new program")
            self.swarm.await_finalized()
            self.recover()
        report("the upgrade is finalized")
        self.services.stop()
        self.swarm.remote.program = self.args.program
        self.services.start()

    def measure(self):
        with self.load.running():
            self.swarm.set_layout(LAYOUTS[0])
            self.load.await_progress()
            self.swarm.await_healthy()
        report("the swarm is healthy; measure its resources")
        return growth.measure(self.load.writers, self.args.old)

    def inject_faults(self):
        deadline_s = elapsed_s() + self.args.seconds
        with self.load.running():
            for count, fault in enumerate(faults.plan(self.random), start=1):
                fault(self.swarm, self.random)
                self.recover()
                if count >= len(faults.FAULTS) and elapsed_s() >= deadline_s:
                    break

    def audit(self):
        writers = [*self.load.writers, self.archive]
        contents = audit.check_swarm(self.swarm, writers)
        audit.check_mirror(contents["native"])
        self.services.stop()
        audit.abandon_put(self.swarm)
        audit.allow_collection(self.swarm)
        audit.check_backup(self.swarm, writers, contents)
        audit.check_scrub(self.swarm)
        audit.check_space_returns(self.swarm)
        for machine in self.swarm.machines:
            machine.node.stop()
        audit.check_logs()
        counts = (f"{writer.name} {writer.ledger.checked} ({writer.ledger.failed})" for writer in writers)
        report(f"writes acknowledged and checked (failed): {', '.join(counts)}")

    def run(self):
        self.store_old_data()
        self.upgrade()
        first = self.measure()
        self.inject_faults()
        last = self.measure()
        self.audit()
        growth.compare(first, last)


def keep_disks():
    """The disks vanish with the namespaces."""
    for daemon in daemons:
        daemon.process.kill()
    subprocess.run(["cp", "-a", "--sparse=always", "disks", "kept-disks"], check=False)


def run_isolated(args):
    os.chdir(args.work)
    os.mkdir("logs")
    path = os.environ["PATH"]
    os.environ.clear()
    os.environ.update(PATH=path, HOME=str(args.work / "home"), LC_ALL="C")
    for directory in "/run", "/sys/fs/cgroup":  # The names of namespaces and the agent's cgroups would outlast a run.
        run("mount", "-t", "tmpfs", "tmpfs", directory)
    run("ip", "link", "set", "lo", "up")
    try:
        Soak(args).run()
    except (Failure, Refused) as error:
        Path("logs/traceback").write_text(traceback.format_exc())
        report(f"FAIL: {error}")
        keep_disks()
        return 1
    return 0


def old_program(program):
    command = ["sh", TESTS / "compat/previous/program.sh", program.parent]
    return Path(subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout.strip())


def positive(text):
    if not 0 < float(text) < float("inf"):
        raise argparse.ArgumentTypeError(f"{text} is not a positive number")
    return float(text)


def parse_arguments():
    def path(text):
        return Path(text).absolute()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=path, help="the program to test, such as build/dev/shoal")
    parser.add_argument("--old", type=path, help="start with this program of the previous release (default: build it)")
    parser.add_argument("--seconds", type=positive, default=3600, help="inject faults for this long (default: 3600)")
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="repeat the faults of this seed")
    parser.add_argument("--rate", type=positive, default=2, help="limit each route's writes a second (default: 2)")
    parser.add_argument("--arcs", type=int, default=8, help="found the swarm with this many arcs (default: 8)")
    parser.add_argument(
        "--suspend", type=path, metavar="LIBRARY", help="skip the idle hour with build/dev/libsuspend.so"
    )
    parser.add_argument("--work", type=path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("namespaces and mounts need root")
    if not shutil.which(args.program):
        parser.error(f"{args.program} is not a program")
    if args.suspend and not args.suspend.is_file():
        parser.error(f"{args.suspend} is not a file")
    args.old = args.old or old_program(args.program)
    if not shutil.which(args.old):
        parser.error(f"{args.old} is not a program")
    return args


def main():
    args = parse_arguments()
    if args.work:
        return run_isolated(args)
    work = tempfile.mkdtemp(prefix="shoal-soak.")
    os.chmod(work, 0o711)  # Jobs run as nobody.
    print(f"seed {args.seed}, in {work}", flush=True)
    # The end of these namespaces removes every process, mount and link.
    unshare = ["unshare", "--mount", "--net", "--pid", "--mount-proc", "--kill-child"]
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # An exception makes the call kill its child.
    try:
        status = subprocess.call([*unshare, sys.executable, *sys.argv, "--seed", str(args.seed), "--work", work])
    except KeyboardInterrupt:
        print(f"interrupted; the logs and the ledger are in {work}/logs")
        return 1
    if status != 0:
        print(f"FAIL: repeat the faults with --seed {args.seed}; the logs and the ledger are in {work}/logs")
        return 1
    shutil.rmtree(work)
    print(f"PASS: seed {args.seed}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
