"""tree_disks.py SEED ENTRIES: restores a changing tree with awkward names to the disks of test_slow_tree_disks.sh.
Each copy must have its own name, or one that a warning gives."""

import json
import os
import random
import re
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path

SEED, ENTRIES = int(sys.argv[1]), int(sys.argv[2])
ROUNDS = 4
DISKS = ["ext4", "btrfs", "exfat", "ntfs"]
COLLIDING = ["img.jpg", "IMG.JPG", "Img.jpg", "d", "D", "\u00e9", "\u00c9", "e\u0301", "\u03c3", "\u03c2"]
FORBIDDEN = ["d.", "d ", "q?", "q*", "a:b", "..\\x", "CON", "nul.txt", "tab\t", os.fsdecode(b"caf\xe9")]
NAMES = [*COLLIDING, *COLLIDING, *FORBIDDEN]
LONG_NAMES = ["n" * 236, "N" * 236]  # ntfs-3g leaves a stray file when a rename replaces a longer name.
LINK_NAMES = ["imG.jpg", "q|"]  # No file has these: on exFAT it would stay, which the calling script checks.
KINDS = [[], ["layout=fs"], ["--encrypt"], ["versioning=enabled"]]
TAG = re.compile(r"~[0-9a-f]{8}$")

draw = random.Random(SEED)
bucket = f"seed-{SEED}"
folder = f"{bucket}/tree/"
origin = Path(bucket)
backup = Path("exfat", f"backup-{SEED}")
Files = dict[Path, str]


def shoal(*arguments: object, status: int = 0) -> subprocess.CompletedProcess[str]:
    command = [os.environ["SHOAL"], *map(str, arguments)]
    result = subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)
    assert result.returncode == status, f"{command}: {result.stdout} {result.stderr}"
    return result


def walk(top: Path) -> list[Path]:
    return sorted(Path(above, name) for above, inner, files in os.walk(top) for name in inner + files)


def read(top: Path) -> Files:
    files = [path for path in walk(top) if not path.is_dir()]
    return {path.relative_to(top): f"-> {path.readlink()}" if path.is_symlink() else path.read_text() for path in files}


def write(path: Path, second: int) -> None:
    """All files of a round have one size and one second, so on exFAT only their content differs."""
    path.write_text(draw.randbytes(8).hex())
    os.chown(path, draw.choice([0, 1234]), 0)
    path.chmod(draw.choice([0o644, 0o600, 0o444, 0o2755]))
    if draw.random() < 0.2:
        os.setxattr(path, "user.note", b"x")
    os.utime(path, ns=(0, second * 10**9 + draw.randrange(10**9)))


def add(second: int) -> None:
    above = draw.choice([origin, *(path for path in walk(origin) if path.is_dir() and len(path.parts) < 5)])
    kind = draw.choice(["file"] * 7 + ["directory", "directory", "symlink", "link"])
    path = above / draw.choice({"directory": NAMES, "symlink": LINK_NAMES}.get(kind, NAMES + LONG_NAMES))
    if os.path.lexists(path):
        return
    if kind == "directory":
        path.mkdir(mode=draw.choice([0o755, 0o1700]))
    elif kind == "symlink":
        path.symlink_to("nowhere")
    elif kind == "link":
        os.link(origin / "anchor", path)
    else:
        write(path, second)


def change(second: int, used: set[Path]) -> None:
    """A path of the last round is not used again: an equal size and time would hide such a swap."""
    path = draw.choice(walk(origin))
    renamed = path.with_name(path.name.swapcase())
    step = draw.choice(["rename", "rename", "remove", "edit"])
    if path.name == "anchor":
        return
    if step == "rename" and not os.path.lexists(renamed) and renamed not in used:
        used.add(path)
        path.rename(renamed)
    elif step == "remove" and path.is_dir():
        shutil.rmtree(path)
    elif step == "remove":
        path.unlink()
    elif path.is_file():
        write(path, second)


def stands_for(local: Path, stored: Path, warnings: str) -> bool:
    """Each component is the stored one, or a substitute that a warning names."""
    if len(local.parts) != len(stored.parts):
        return False
    for mine, original in zip(local.parts, stored.parts, strict=True):
        stem = re.escape(TAG.sub("", mine)).replace("_", ".")
        if mine != original and not (TAG.search(mine) and re.match(stem, original) and f"{mine}\n" in warnings):
            return False
    return True


def held_by(disk: str) -> Files:
    return {path: content for path, content in read(origin).items() if disk != "exfat" or content != "-> nowhere"}


def omitted_on(disk: str) -> list[str]:
    return ["--no-owners", "--no-xattrs"] if disk == "exfat" else []


def check_copy(disk: str, top: Path, warnings: str, excluded: int = 0) -> None:
    wanted, found = held_by(disk), read(top)
    assert warnings.count("symbolic links") == len(read(origin)) - len(wanted) - excluded, warnings
    if disk in ("ext4", "btrfs"):
        assert not warnings, warnings
    for path, content in wanted.items():
        copies = [local for local in found if found[local] == content and stands_for(local, path, warnings)]
        assert copies, f"{top} lacks {path!a}: {warnings}"
    surplus = Counter(found.values()) - Counter(wanted.values())
    assert not surplus, f"{top} has too many of {[path for path in found if found[path] in surplus]}"
    assert len(found) == len(wanted), f"{top} has one copy for two files"


def check_idle(top: Path, *arguments: object, status: int = 0) -> None:
    before = read(top)
    summary = json.loads(shoal(*arguments, "--json", status=status).stdout)
    assert not any(summary.get(count) for count in ("fetched", "stored", "removed")), f"{arguments}: {summary}"
    assert read(top) == before, arguments


def check_sync(disk: str) -> None:
    top = Path(disk, f"sync-{SEED}")
    links = read(origin).keys() - held_by(disk).keys()
    patterns = sorted({f"--exclude={link.name}" for link in links})
    command = ["sync", "--back", "--delete", "--no-hold", *omitted_on(disk), *patterns, top, folder]
    before = read(top)
    planned = json.loads(shoal(*command, "--dry-run", "--json").stdout)
    assert read(top) == before, "a dry run has changed files"
    result = shoal(*command, "--json")
    assert all(json.loads(result.stdout)[count] == planned[count] for count in ("fetched", "removed")), result
    check_copy(disk, top, re.sub(r".*newer than their source.*\n", "", result.stderr), len(links))
    check_idle(top, *command)
    shoal("check", top, folder)
    if disk == "exfat":
        check_idle(top, "sync", "--delete", "--dry-run", top, folder)


def check_restores(disk: str) -> None:
    status = 0 if held_by(disk) == read(origin) else 1
    top = Path(disk, f"get-{SEED}")
    for _ in range(2):
        check_copy(disk, top, shoal("get", "-r", *omitted_on(disk), folder, top, status=status).stderr)
    top = Path(disk, f"restore-{SEED}")
    command = ["restore", *omitted_on(disk), "--to", top, backup, folder]
    check_copy(disk, top / folder, shoal(*command, status=status).stderr)
    check_idle(top, *command, status=status)


def main() -> None:
    shoal("bucket", "create", bucket, *KINDS[SEED % len(KINDS)])
    origin.mkdir()
    write(origin / "anchor", 1_600_000_000)
    for number in range(ROUNDS):
        second = 1_700_000_000 + 10 * number
        used = set(walk(origin))
        for _ in range(ENTRIES // 4):
            change(second, used)
        for _ in range(ENTRIES if number == 0 else ENTRIES // 3):
            add(second)
        shoal("sync", "--delete", origin, folder)
        for disk in DISKS:
            check_sync(disk)
    shoal("backup", backup)
    shoal("backup", "--keep", 1, backup)
    shoal("backup", "--verify", backup)
    for disk in DISKS:
        check_restores(disk)


main()
