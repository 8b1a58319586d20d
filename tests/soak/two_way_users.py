"""The users of the two-way soak test, and the record of their saves. Each save has content of its own."""

import hashlib
import os
import shutil
import subprocess
import time
from pathlib import Path

from waiting import Failure

LARGE_BYTES = 9 << 20  # A watcher copies such a file in the background.
FILES_MAX = 60
DEPTH_MAX = 3
# Few names cause many conflicts. "plan" is a name of both kinds.
FILE_NAMES = ["budget.csv", "notes.txt", "a letter.txt", "Übung.md", "日本.txt", ".hidden", "plan"]
DIRECTORY_NAMES = ["photos", "tax 2026", "plan"]
BRANCHES = {
    "one": ["README", "same", "changed", "src/main.c", "src/deep/util.c", "docs"],
    "two": ["readme", "same", "changed", "lib/main.c", "docs/index.md", "docs/more.md"],
}
GIT = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "gc.auto=0", "--no-optional-locks"]


def is_of_a_tool(name):
    """FUSE keeps a deleted file under such a name while it is open."""
    return name.startswith((".shoal-", ".fuse_hidden"))


def walk(path):
    """Yields the path and all paths below it."""
    if path.exists():
        yield path
    if path.is_dir():
        for name in sorted(os.listdir(path)):
            if not is_of_a_tool(name):
                yield from walk(path / name)


def digest(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()[:16]


def describe(root):
    """Returns the digest of each file by its relative path, and None for each directory."""
    return {str(path.relative_to(root)): None if path.is_dir() else digest(path) for path in walk(root)}


def contents(*roots):
    return {digest(path) for root in roots for path in walk(root) if path.is_file()}


def differences(left, right):
    return sorted(left.items() ^ right.items(), key=str)[:10]


def run(*command, cwd=None):
    result = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False)
    if result.returncode != 0:
        raise Failure(f"{command}: exit status {result.returncode}: {result.stderr.decode()}")
    return result.stdout.decode()


class Ledger:
    def __init__(self, path):
        self.log = path.open("w", buffering=1)
        self.saves = {}  # the log line of each content
        self.overwritten = set()
        self.serial = 0

    def note(self, text):
        line = f"{time.strftime('%H:%M:%S')} {text}"
        print(line, file=self.log)
        return line

    def record(self, text, before, after):
        line = self.note(f"{text}: saved {sorted(after - before)}, overwrote {sorted(before - after)}")
        self.saves.update(dict.fromkeys(after - before, line))
        self.overwritten |= before - after

    def new_line(self):
        self.serial += 1
        return f"save {self.serial}"

    def check(self, present):
        lost = [line for content, line in self.saves.items() if content not in present | self.overwritten]
        if lost:
            raise Failure("these saves are lost:\n" + "\n".join(lost))
        if present - self.saves.keys():
            raise Failure(f"no user has saved {present - self.saves.keys()}")


class User:
    """All users change `shared`. Only this one changes `own`, so it must stay exactly as the user has left it."""

    def __init__(self, machine, ledger, random):
        self.machine, self.ledger, self.random = machine, ledger, random
        self.shared = machine.directory / "shared"
        self.own = machine.directory / f"of-{machine.name}"
        self.own.mkdir()
        self.shared.mkdir()
        self.repository = None
        self.left = describe(self.own)

    def create_repository(self):
        self.repository = self.own / "project"
        run(*GIT, "init", "--template=", self.repository)
        for branch, paths in BRANCHES.items():
            run(*GIT, "switch", "--orphan", branch, cwd=self.repository)
            for name in paths:
                path = self.repository / name
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text("same\n" if name == "same" else self.ledger.new_line())
            run(*GIT, "add", ".", cwd=self.repository)
            run(*GIT, "commit", "-m", branch, cwd=self.repository)
        self.left = describe(self.own)

    # ---- ways to save ----

    def new_content(self, size_bytes=None):
        size_bytes = size_bytes or self.random.choice([1, 100, 5000, 80000])
        return f"{self.ledger.new_line()}\n{self.random.randbytes(size_bytes // 2).hex()}\n".encode()

    def write(self, path):
        path.write_bytes(self.new_content())

    def write_large(self, path):
        path.write_bytes(self.new_content(LARGE_BYTES))

    def append(self, path):
        with path.open("a") as file:
            print(self.ledger.new_line(), file=file)

    def write_and_rename(self, path):
        temporary = path.with_name("save.tmp")
        self.write(temporary)
        temporary.rename(path)

    def vim(self, path):
        options = f"set backupskip= backupcopy={self.random.choice(['yes', 'no'])} writebackup updatecount=200"
        edit = f"call append(0, '{self.ledger.new_line()}')"
        run("vim", "-N", "-u", "NONE", "-i", "NONE", "-es", "-c", options, "-c", edit, "-c", "wq", "--", path)

    def nano(self, path):
        terminal, its_end = os.openpty()
        with open(terminal, "r+b", buffering=0) as keyboard, open(its_end, "r+b", buffering=0) as screen:
            command = "nano", "--ignorercfiles", "--locking", "--saveonexit", "--", path
            editor = subprocess.Popen(command, stdin=screen, stdout=screen, env={**os.environ, "TERM": "vt100"})
            shown = b""
            while b"Exit" not in shown:
                shown += keyboard.read(4096)
            keyboard.write(self.ledger.new_line().encode() + b"\r\x18")
            if editor.wait(60) != 0:
                raise Failure(f"nano cannot save {path}")

    def sed(self, path):
        run("sed", "-i", f"1i {self.ledger.new_line()}", path)

    def choose_save(self, path):
        if not path.exists():
            return self.write_large if self.random.random() < 0.02 else self.write
        ways = [self.write, self.append, self.write_and_rename, self.sed]
        return self.random.choice(ways if path.stat().st_size >= LARGE_BYTES else [*ways, self.vim, self.nano])

    # ---- shared files ----

    @staticmethod
    def remove(path):
        if path.is_dir():
            shutil.rmtree(path, ignore_errors=True)  # FUSE keeps the directory of an open file.
        else:
            path.unlink()

    def choose_change(self):
        """Returns a function and its paths, or None."""
        paths = list(walk(self.shared))
        files = [path for path in paths if path.is_file()]
        directories = [path for path in paths if path.is_dir()]
        parent = self.random.choice(directories)
        new_file, new_directory = (parent / self.random.choice(names) for names in (FILE_NAMES, DIRECTORY_NAMES))
        file = self.random.choice(files or [new_file])
        directory = self.random.choice(directories[1:] or [new_directory])
        is_deep = len(parent.relative_to(self.shared).parts) >= DEPTH_MAX

        weights = {"edit": 30, "create": 25, "move": 10, "mkdir": 6, "move directory": 3, "remove directory": 1}
        weights["remove"] = 10 if len(files) < FILES_MAX else 60
        match self.random.choices(list(weights), list(weights.values()))[0]:
            case "edit" if file.is_file():
                return self.choose_save(file), file
            case "create" if not new_file.is_dir():
                return self.choose_save(new_file), new_file
            case "move" if file.is_file() and not new_file.is_dir():
                return Path.rename, file, new_file
            case "remove" if file.is_file():
                return self.remove, file
            case "mkdir" if not new_directory.exists() and not is_deep:
                return Path.mkdir, new_directory
            case "move directory" if directory.is_dir() and not new_directory.exists() and not is_deep:
                return None if parent.is_relative_to(directory) else (Path.rename, directory, new_directory)
            case "remove directory" if directory.is_dir():
                return self.remove, directory
        return None

    def change_shared(self):
        """The watcher is paused wherever it happens to be, so the ledger knows exactly what the change overwrites."""
        with self.machine.paused():
            if not (change := self.choose_change()):
                return
            function, *paths = change
            before = contents(*paths)
            function(*paths)
            names = " ".join(str(path.relative_to(self.shared)) for path in paths)
            self.ledger.record(f"{self.machine.name}: {function.__name__} {names}", before, contents(*paths))

    # ---- own files ----

    def check_own(self):
        found = describe(self.own)
        if found != self.left or any(".conflict-" in path for path in found):
            raise Failure(f"the sync has changed the files of a sole writer in {self.own}: {differences(found, self.left)}")

    def change_own(self):
        """The watcher keeps running, and so sees the temporary files of the editors and of git."""
        self.check_own()
        if self.repository and self.random.random() < 0.25:
            branch = self.random.choice(list(BRANCHES))
            self.ledger.note(f"{self.machine.name}: git checkout {branch}")
            run(*GIT, "checkout", branch, cwd=self.repository)
        else:
            path = self.own / self.random.choice(FILE_NAMES[:3])
            save = self.choose_save(path)
            self.ledger.note(f"{self.machine.name}: {save.__name__} its own {path.name}")
            save(path)
        self.left = describe(self.own)

    def act(self):
        if self.random.random() < 0.2:
            self.change_own()
        else:
            self.change_shared()
