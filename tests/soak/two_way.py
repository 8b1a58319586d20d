"""The soak test of `sync --two-way`: each user changes a directory, while watchers and nodes are killed."""

import argparse
import contextlib
import json
import os
import random
import re
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent
sys.path.append(str(TESTS / "shared"))

from nodes import Daemon, Swarm  # noqa: E402
from two_way_users import FILES_MAX, GIT, Ledger, User, contents, describe, differences, run  # noqa: E402
from waiting import Failure, wait_for  # noqa: E402

FOLDER = "docs/family/"
WINE = "sh", TESTS / "windows/wine.sh"
ROUND_S = 300
CONVERGENCE_S = 180
FAULT_INTERVAL_S = 8
DOWN_S = 0, 1, 5, 20
STABLE_FILES = 2 * FILES_MAX  # With these, no deletion loses most files, so none is held.


class Machine:
    def __init__(self, name, directory, work, program, is_windows=False):
        self.name, self.directory, self.stem, self.program = name, directory, work / name, program
        drive = "Z:" if is_windows else ""
        self.env = {**os.environ, "XDG_CONFIG_HOME": f"{drive}{self.stem}.home", "XDG_STATE_HOME": f"{drive}{self.stem}.home"}
        self.sync = "sync", "--two-way", f"{drive}{directory}", FOLDER
        # Wine reports no events from a subdirectory that is older than the watch.
        self.watch_options = ("--rescan", "30s") if is_windows else ()
        self.watcher = None
        directory.mkdir()

    def shoal(self, *args, stdin=""):
        options = {"env": self.env, "capture_output": True, "text": True, "timeout": 120}
        return subprocess.run([*self.program, *args], input=stdin, check=False, **options)

    def start(self):
        self.watcher = Daemon(self.stem, *self.program, *self.sync, "--watch", "-v", *self.watch_options, env=self.env)

    def kill(self):
        self.watcher.kill()

    def check_running(self):
        if not self.watcher.was_killed and not self.watcher.is_running():
            raise self.watcher.exit_failure()

    @contextlib.contextmanager
    def paused(self):
        process = self.watcher.process
        if self.watcher.is_running():
            process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        try:
            yield
        finally:
            process.send_signal(signal.SIGCONT)

    def is_up_to_date(self):
        return json.loads(self.shoal(*self.sync, "--dry-run", "--json").stdout or "{}").get("up_to_date")


class Soak:
    def __init__(self, options):
        self.options, self.random, work = options, random.Random(options.seed), options.work
        self.swarm = Swarm(options.program, work / "node", 3)
        self.ledger = Ledger(work / "ledger.log")
        third = ([*WINE, options.exe], True) if options.exe else ([options.program], False)
        self.machines = [
            Machine("native", work / "native.files", work, [options.program]),
            Machine("exfat", options.exfat / "files", work, [options.program]),
            Machine("third", work / "third.files", work, *third),
        ]
        if options.old:
            self.machines.append(Machine("old", work / "old.files", work, [options.old]))
        self.users = [User(machine, self.ledger, self.random) for machine in self.machines]
        self.restart_s = {}  # for each killed machine or number of a node
        self.kills = Counter()

    def begin(self):
        self.swarm.found("--arcs", "4")
        self.users[0].create_repository()
        stable = self.users[0].own.with_name("stable")
        stable.mkdir()
        for number in range(STABLE_FILES):
            (stable / str(number)).write_text(self.ledger.new_line())
        self.ledger.record("the stable files", set(), contents(stable))
        for machine in self.machines:
            login = machine.shoal("login", stdin=self.swarm.shoal("invite", "--client", "--prefix", FOLDER))
            if login.returncode != 0:
                raise Failure(f"{machine.name} cannot log in: {login.stderr}")
            machine.start()

    # ---- faults ----

    def kill(self, victim):
        if victim in self.restart_s:
            return
        is_node = victim in self.swarm.nodes
        self.ledger.note(f"kill {f'node {victim}' if is_node else victim.name}")
        (self.swarm.nodes[victim] if is_node else victim).kill()
        self.kills["nodes" if is_node else "watchers"] += 1
        self.restart_s[victim] = time.monotonic() + self.random.choice(DOWN_S)

    def restart_due(self, now_s):
        for victim in [victim for victim, due_s in self.restart_s.items() if due_s <= now_s]:
            del self.restart_s[victim]
            if victim in self.swarm.nodes:
                self.ledger.note(f"start node {victim}")
                self.swarm.nodes[victim], old = self.swarm.launch(victim), self.swarm.nodes[victim]
                self.swarm.nodes[victim].port = old.port  # It is ready only once it has a quorum.
            else:
                self.ledger.note(f"start {victim.name}")
                victim.start()

    def inject_fault(self):
        nodes = list(self.swarm.nodes)
        if self.random.random() < 0.6:
            victims = [self.random.choice(self.machines)]
        else:
            victims = self.random.sample(nodes, self.random.choice([1, 1, 1, 1, 2, 3]))
        for victim in victims:
            self.kill(victim)

    # ---- rounds ----

    def check_processes(self):
        for machine in self.machines:
            machine.check_running()
        for node in self.swarm.nodes.values():
            if not node.was_killed and not node.is_running():
                raise node.exit_failure()

    def change_files(self, seconds):
        end_s = time.monotonic() + seconds
        while time.monotonic() < end_s:
            self.check_processes()
            self.random.choice(self.users).act()
            time.sleep(self.random.expovariate(self.options.rate))
            if self.random.random() < 1 / (FAULT_INTERVAL_S * self.options.rate):
                self.inject_fault()
            self.restart_due(time.monotonic())

    def find_difference(self):
        self.check_processes()
        first, *others = (describe(machine.directory) for machine in self.machines)
        for machine, tree in zip(self.machines[1:], others, strict=True):
            if tree != first:
                return f"{machine.name} differs from native: {differences(first, tree)}"
        return None

    def has_converged(self):
        if difference := self.find_difference():
            raise ValueError(difference)
        return all(machine.is_up_to_date() for machine in self.machines) and not self.find_difference()

    def check(self):
        self.restart_due(float("inf"))
        began_s = time.monotonic()
        wait_for("all are up to date", self.has_converged, CONVERGENCE_S, poll_s=1, tolerate=(ValueError, OSError))
        root = self.machines[0].directory
        self.ledger.check(contents(root / "shared", root / "stable"))
        for user in self.users:
            user.check_own()
        for machine in self.machines:
            if error := re.search(r".*/shared/.* another spelling.*", machine.watcher.log.read_text()):
                raise Failure(f"no two shared names differ only in case: {error[0]}")
            repository = machine.directory / self.users[0].repository.relative_to(root)
            run(*GIT, "fsck", cwd=repository)
            if status := run(*GIT, "-c", "core.fileMode=false", "status", "--short", "--", ":!.shoal-*", cwd=repository):
                raise Failure(f"git finds changes in {repository}: {status}")
        counts = f"{len(self.ledger.saves)} saves, {len(self.ledger.overwritten)} overwritten; kills: {dict(self.kills)}"
        print(self.ledger.note(f"converged in {time.monotonic() - began_s:.0f} s; {counts}"), flush=True)

    def run(self):
        self.begin()
        self.check()
        for done_s in range(0, self.options.seconds, ROUND_S):
            self.change_files(min(ROUND_S, self.options.seconds - done_s))
            self.check()

    def end(self):
        for daemon in [*(machine.watcher for machine in self.machines), *self.swarm.nodes.values()]:
            if daemon:
                daemon.kill()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("work", type=Path, help="a directory for the nodes, the logs and most of the synced directories")
    parser.add_argument("exfat", type=Path, help="an empty disk with exFAT")
    parser.add_argument("--exe", help="run the third watcher with this shoal.exe under Wine")
    parser.add_argument("--old", help="run a fourth watcher with this earlier release")
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--rate", type=float, default=3, help="changes per second")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    soak = Soak(options)
    with contextlib.ExitStack() as stack:
        if options.exe:  # Wine starts anew whenever its last program has ended.
            stack.enter_context(subprocess.Popen([*WINE, "cmd"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL))
        stack.callback(soak.end)
        soak.run()


if __name__ == "__main__":
    main()
