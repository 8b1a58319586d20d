"""sync_histories.py KIND OLD NEW FIRST COUNT: plays seeded histories in three worlds, and compares them after every run.

In the first world all runs are those of the program OLD, and in the second those of NEW. In the third, NEW continues the
bases of OLD, and shares a folder with it. KIND is a key of KINDS. The histories avoid the cases that CHANGELOG.md lists
as fixes of sync. test_slow_sync_histories.sh provides the swarm."""

import collections
import hashlib
import json
import os
import random
import shutil
import stat
import subprocess
import sys
from pathlib import Path

PROGRAMS = {"old": sys.argv[2], "new": sys.argv[3]}
WORLDS = ["old", "new", "mixed"]
PATHS = ["a", "b", "c", "x.o", "d", "d/a", "d/b", "d/c", "d/e/a", "d/e", "f/a", "f/b", "f/c", "f/x.o", "g h"]
SIZES = [0, 9, 9, 5000, 70_000]
ROUNDS = 6
HOME = ".shoal-sync"
statuses, totals = collections.Counter(), collections.Counter()


def shoal(program, *arguments, state="none"):
    environment = {**os.environ, "XDG_STATE_HOME": str(Path.cwd() / f"state-{state}")}
    command = [PROGRAMS[program], *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, env=environment, check=False)


def program_of(world, is_upgraded):
    if world != "mixed":
        return world
    return "new" if is_upgraded else "old"


def must(*arguments):
    result = shoal("old", *arguments)
    assert result.returncode == 0, f"{arguments}: {result.stderr}"
    return result.stdout


def remove(path):
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    elif os.path.lexists(path):
        path.unlink()


def clear_way(top, name):
    for above in reversed(Path(name).parents):
        if (top / above).is_symlink() or (top / above).is_file():
            (top / above).unlink()
        (top / above).mkdir(exist_ok=True)
    remove(top / name)
    return top / name


def paths_of(top):
    return [path for path in top.rglob("*") if HOME not in path.parts]


def files_of(top):
    return sorted(str(path.relative_to(top)) for path in paths_of(top) if path.is_symlink() or path.is_file())


def describe_directory(top, dates_links=True):
    tree = {}
    for path in paths_of(top):
        found = path.lstat()
        if stat.S_ISDIR(found.st_mode):
            content = None
        elif path.is_symlink():
            content = (str(path.readlink()), found.st_mtime_ns if dates_links else None)
        else:
            content = (hashlib.sha256(path.read_bytes()).hexdigest()[:16], found.st_mtime_ns)
        tree[str(path.relative_to(top))] = (found.st_mode, content)
    return tree


def describe_folder(folder):
    result = shoal("old", "ls", "-r", "--json", folder)
    rows = json.loads(result.stdout) if result.returncode == 0 else []
    return {row["name"][len(folder) :]: [row.get(key) for key in ("size", "digest", "mode", "mtime")] for row in rows}


def outcome_of(result, *roots):
    def shorten(name):
        for root in roots:
            name = name.replace(str(root), "")
        return name

    summary = json.loads(result.stdout) if result.stdout else {}
    for field in ("sent", "already_stored", "ignored", "trash"):
        summary.pop(field, None)
    if "held" not in summary:
        summary.pop("trashed", None)  # The one-way sync of the previous release has no trash.
    actions = sorted((row["action"], shorten(row["name"])) for row in summary.pop("actions", []))
    conflicts = sorted(map(shorten, summary.pop("conflicts", [])))
    return {"status": result.returncode, "summary": summary, "actions": actions, "conflicts": conflicts}


def compare(where, outcomes):
    old = outcomes["old"]
    for world, other in outcomes.items():
        for key in old:
            assert old[key] == other[key], f"{where}, {world}: the {key} differs:\n{old[key]}\n{other[key]}"
    statuses[old["status"]] += 1
    totals.update(action for action, _ in old["actions"])
    totals["conflict"] += len(old["conflicts"])


class History:
    """Makes the same edit in each of several equal directories."""

    def __init__(self, seed):
        self.seed, self.draw, self.clock = seed, random.Random(seed), 1_700_000_000
        self.name = f"{sys.argv[1]}-{seed}"
        self.top = Path.cwd() / self.name
        self.top.mkdir()

    def save(self, tops):
        name, content = self.draw.choice(PATHS), self.draw.randbytes(self.draw.choice(SIZES))
        mode, is_link = self.draw.choice([0o644, 0o600, 0o755]), self.draw.random() < 0.1
        self.clock += 10
        for top in tops:
            path = clear_way(top, name)
            if is_link:
                path.symlink_to(f"nowhere-{self.clock}")
            else:
                path.write_bytes(content)
                path.chmod(mode)
            os.utime(path, (self.clock, self.clock), follow_symlinks=False)

    def edit_unseen(self, paths):
        before = paths[0].stat()
        content = self.draw.randbytes(before.st_size)
        for path in paths:
            path.write_bytes(content)
            os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def change(self, tops):
        files, kind = files_of(tops[0]), self.draw.random()
        if not files or kind < 0.35:
            self.save(tops)
            return
        name, new_name, mode = self.draw.choice(files), self.draw.choice(PATHS), self.draw.choice([0o640, 0o700])
        most = self.draw.sample(files, self.draw.randint(len(files) // 2, len(files)))
        is_link = (tops[0] / name).is_symlink()
        if kind < 0.45 and not is_link:
            self.edit_unseen([top / name for top in tops])
            return
        for top in tops:
            if kind < 0.6:
                (top / name).unlink()
            elif kind < 0.8:
                (top / name).rename(self.top / "moving")
                (self.top / "moving").rename(clear_way(top, new_name))
            elif kind < 0.9 and not is_link:
                (top / name).chmod(mode)
            else:
                for lost in most:
                    (top / lost).unlink()


class OneWay(History):
    """All worlds copy one source, each into a target of its own."""

    def __init__(self, seed):
        super().__init__(seed)
        self.edited = self.top / "source"
        self.edited.mkdir()
        self.direction = self.draw.choice(["store", "back", "folders"])
        self.source = f"from/{self.name}/"
        self.targets = {w: self.top / w if self.direction == "back" else f"{w}/{self.name}/" for w in WORLDS}
        self.options = self.draw_options()
        self.upgrade_round = self.draw.randint(1, ROUNDS - 1)

    def draw_options(self):
        options = [word for word in ("--update", "--checksum", "--exclude=*.o") if self.draw.random() < 0.2]
        if self.draw.random() < 0.8:
            # The default differs between the releases.
            options += ["--delete", self.draw.choice(["--hold", "--hold", "--no-hold", "--allow-empty"])]
            options += self.draw.choice([[], [], [], ["--max-delete=0"], ["--max-delete=2"]])
        return options

    def change_targets(self):
        if self.direction == "back":
            for target in self.targets.values():
                target.mkdir(exist_ok=True)
            self.save(self.targets.values())
            return
        name, extra = self.draw.choice(PATHS), self.top / "extra"
        extra.write_bytes(self.draw.randbytes(9))
        self.clock += 10
        os.utime(extra, (self.clock, self.clock))
        for target in self.targets.values():
            must("put", extra, target + name)

    def run(self, world, number, options):
        target = self.targets[world]
        operands = {
            "store": [self.edited, target],
            "back": ["--back", target, self.source],
            "folders": ["--folders", self.source, target],
        }[self.direction]
        program = program_of(world, number >= self.upgrade_round)
        result = shoal(program, "sync", "--json", "-v", *options, *operands, state=world)
        tree = describe_directory(target) if self.direction == "back" else describe_folder(target)
        return {**outcome_of(result, target), "tree": tree}

    def is_halved(self, number, options):
        """The previous release holds only if more than half of the files are lost."""
        unlimited = [word for word in options if not word.startswith("--max-delete")]
        counts = self.run("old", number, [*unlimited, "--dry-run"])["summary"]
        left = sum(counts.get(field, 0) for field in ("stored", "fetched", "copied", "unchanged"))
        return counts.get("removed", 0) >= max(left, 1)

    def play(self):
        for _ in range(self.draw.randint(4, 20)):
            self.save([self.edited])
        for number in range(ROUNDS):
            if self.direction != "store":
                must("sync", "--delete", "--allow-empty", self.edited, self.source)
            options = self.options if self.draw.random() < 0.8 else self.draw_options()
            if "--hold" in options and self.is_halved(number, options):
                options = ["--no-hold" if word == "--hold" else word for word in options]
            options = [*options, "--dry-run"] if self.draw.random() < 0.1 else options
            outcomes = {world: self.run(world, number, options) for world in WORLDS}
            compare(f"seed {self.seed}, round {number}, {self.direction} {options}", outcomes)
            for _ in range(self.draw.randint(0, 5)):
                self.change([self.edited])
            if self.draw.random() < 0.3:
                self.change_targets()


class TwoWay(History):
    """Three machines share a folder. In the mixed world, the first keeps the old program, the second is upgraded, and
    the third begins with the new one."""

    def __init__(self, seed):
        super().__init__(seed)
        self.machines = [[self.top / f"{world}-{machine}" for world in WORLDS] for machine in range(3)]
        self.filters = [["--exclude=*.o"] if self.draw.random() < 0.15 else [] for _ in self.machines]
        self.upgrade_rounds = [ROUNDS, self.draw.randint(1, ROUNDS - 1), 0]

    def run(self, world, number, machine, options):
        directory, folder = self.machines[machine][WORLDS.index(world)], f"{world}/{self.name}/"
        program = program_of(world, number >= self.upgrade_rounds[machine])
        result = shoal(program, "sync", "--two-way", "--json", "-v", *options, directory, folder, state=world)
        trees = {"directory": describe_directory(directory, dates_links=False), "folder": describe_folder(folder)}
        return {**outcome_of(result, directory, folder), **trees}

    def play(self):
        for directories in self.machines:
            for directory in directories:
                directory.mkdir()
            for _ in range(self.draw.randint(0, 8)):
                self.save(directories)
        for number in range(ROUNDS):
            for machine in self.draw.sample(range(3), 3 if number == 0 else self.draw.randint(2, 3)):
                option = self.draw.choice([[]] * 6 + [["--allow-empty"], ["--max-delete=2"], ["--dry-run"]])
                options = self.filters[machine] + option
                outcomes = {world: self.run(world, number, machine, options) for world in WORLDS}
                compare(f"seed {self.seed}, round {number}, machine {machine} {options}", outcomes)
                for _ in range(self.draw.randint(0, 3)):
                    self.change(self.machines[machine])


KINDS = {"one-way": OneWay, "two-way": TwoWay}
for one in range(int(sys.argv[4]), int(sys.argv[4]) + int(sys.argv[5])):
    history = KINDS[sys.argv[1]](one)
    history.play()
    shutil.rmtree(history.top)
assert statuses[0] > 0, statuses
print(f"runs by exit status: {dict(statuses)}; actions: {dict(+totals)}")
