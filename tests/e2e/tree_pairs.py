"""tree_pairs.py SEED ENTRIES: takes a random tree through every pair of source and target, and checks that it arrives
equal. test_slow_tree_pairs.sh provides the swarms: $SHOAL_DATA, and the login "far"."""

import hashlib
import itertools
import json
import os
import random
import shutil
import stat
import subprocess
import sys
from pathlib import Path

SEED, ENTRIES = int(sys.argv[1]), int(sys.argv[2])
PLAIN_NAMES = ["a", "a.x", "b", "c", "d e", "\u00fc"]
NAMES = [*PLAIN_NAMES, "tab\t", os.fsdecode(b"\xff"), "\uef41"]
SIZES = [0, 1, 30, 30, 30, 5000, 65536, 140_000]
KINDS = {
    "flat": [],
    "versioned": ["versioning=enabled"],
    "fs": ["layout=fs"],
    "encrypted": ["--encrypt"],
    "sse": ["sse=required"],
}
NEAR_KINDS = ["flat", "fs", "encrypted", "sse"]
FAR_KINDS = ["versioned", "fs", "encrypted"]

draw = random.Random(SEED)
top = Path.cwd() / f"seed-{SEED}"
origin = top / "origin"
Description = dict[str, tuple[object, ...]]


def run(*command: object) -> str:
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, errors="replace", check=False)
    assert result.returncode == 0, f"seed {SEED}: {command}: {result.stderr}"
    return result.stdout


def shoal(*arguments: object) -> str:
    return run(os.environ["SHOAL"], *arguments)


def walk(directory: Path) -> list[Path]:
    return sorted(Path(above, name) for above, inner, files in os.walk(directory) for name in inner + files)


def is_directory(path: Path) -> bool:
    return path.is_dir() and not path.is_symlink()


def remove(path: Path) -> None:
    if is_directory(path):
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def create(path: Path, kind: str) -> None:
    remove(path)
    if kind == "link":
        path.symlink_to(draw.choice(NAMES) + "/../nowhere")
    elif kind == "directory":
        path.mkdir()
        path.chmod(draw.choice([0o700, 0o755, 0o2775]))
    else:
        path.write_bytes(draw.randbytes(draw.choice(SIZES)))
        path.chmod(draw.choice([0o400, 0o644, 0o751]))
    if os.geteuid() == 0 and draw.random() < 0.3:
        os.lchown(path, draw.randrange(3), draw.randrange(3))
    os.utime(path, ns=(0, draw.randrange(10**18)), follow_symlinks=False)


def add_entries(count: int) -> None:
    """An escaped name at the top, or beside the hard links, would widen a pass to the whole tree."""
    while count > 0:
        directories = [path for path in walk(origin) if is_directory(path) and len(path.relative_to(origin).parts) < 5]
        above = draw.choice([origin, *directories])
        path = above / draw.choice(PLAIN_NAMES if above in (origin, origin / "hard") else NAMES)
        if not os.path.lexists(path):
            create(path, draw.choice(["file", "file", "file", "link", "directory", "directory"]))
            count -= 1


def change() -> None:
    """Removes, replaces and adds entries. Some always change their types."""
    for _ in range(ENTRIES // 4):
        paths = [path for path in walk(origin) if path.name in NAMES]
        if paths and draw.random() < 0.4:
            remove(draw.choice(paths))
        elif paths:
            create(draw.choice(paths), draw.choice(["file", "link", "directory"]))
    for path in origin / "flip", origin / "flop":
        create(path, "file" if is_directory(path) else "directory")
        if is_directory(path):
            create(path / "inner", "file")
    create(origin / "turn", "link" if (origin / "turn").is_file() else "file")
    add_entries(ENTRIES // 4)


def describe(directory: Path, directory_times: bool = True) -> Description:
    result: Description = {}
    for path in walk(directory):
        status = path.lstat()
        facts: tuple[object, ...] = (oct(status.st_mode), status.st_uid, status.st_gid)
        if stat.S_ISLNK(status.st_mode):
            facts += (os.readlink(path), status.st_mtime_ns)
        elif stat.S_ISREG(status.st_mode):
            facts += (hashlib.sha256(path.read_bytes()).hexdigest(), status.st_nlink, status.st_mtime_ns)
        elif directory_times:
            facts += (status.st_mtime_ns,)
        result[str(path.relative_to(directory))] = facts
    return result


def swarm_option(place: str, option: str) -> list[str]:
    return [option, "far"] if place.startswith("far-") else []


def sync(source: str, target: str) -> dict[str, int]:
    if source.startswith("/"):
        operands = [*swarm_option(target, "-s"), source, target]
    elif target.startswith("/"):
        operands = [*swarm_option(source, "-s"), "--back", target, source]
    else:
        logins = swarm_option(source, "--from-swarm") + swarm_option(target, "--to-swarm")
        if "encrypted" in source and "encrypted" not in target.split("/")[0]:
            logins.append("--decrypt")
        operands = ["--folders", *logins, source, target]
    return json.loads(shoal("sync", "--delete", "--json", *operands))


def verify(place: str, directory_times: bool = True) -> None:
    copy = Path(place)
    if not place.startswith("/"):
        copy = top / "fetched"
        remove(copy)
        shoal("get", "-r", *swarm_option(place, "-s"), place, copy)
    difference = describe(origin, directory_times).items() ^ describe(copy, directory_times).items()
    assert not difference, f"seed {SEED}: {place} differs: {sorted(difference, key=repr)}"


def check_syncs(pairs: list[tuple[str, str]]) -> None:
    for source, target in pairs:
        sync(source, target)
    change()
    for source, target in pairs:
        sync(source, target)
        verify(target)
        again = sync(source, target)
        assert not any(again.get(key) for key in ("stored", "fetched", "copied", "removed")), (SEED, target, again)


def check_passes(pairs: list[tuple[str, str]]) -> None:
    """A pass over only the changed paths has the same result as a whole run."""
    before = describe(origin)
    change()
    changed = sorted({path for path, _ in before.items() ^ describe(origin).items()})
    for source, target in pairs:
        if not source.startswith("far-") and not target.startswith("far-"):
            paths = [("=" if path == "hard" else draw.choice(["", "="])) + path for path in changed]
            listed = run(Path(os.environ["TOOLS"], "tree_pass"), os.environ["SHOAL_DATA"], source, target, *paths)
            assert "hard/one" not in listed, f"seed {SEED}: the pass has listed everything"
            verify(target)


def check_backup(buckets: list[str]) -> None:
    """The directories of a file system have the times of their inodes. SSE is restored only under its own name."""
    shoal("backup", top / "backup")
    for kind in "flat", "fs", "encrypted":
        name = f"{kind}-{SEED}/tree/"
        shoal("restore", "--to", top / "restored", top / "backup", name)
        verify(f"{top}/restored/{name}", kind != "fs")
        for bucket in buckets:
            if kind != "encrypted" or "encrypted" in bucket:
                shoal("restore", *swarm_option(bucket, "-s"), "--to-folder", f"{bucket}/saved", top / "backup", name)
                verify(f"{bucket}/saved/{name}", kind != "fs")


def main() -> None:
    buckets = {f"{kind}-{SEED}": KINDS[kind] for kind in NEAR_KINDS}
    buckets |= {f"far-{kind}-{SEED}": KINDS[kind] for kind in FAR_KINDS}
    for bucket, settings in buckets.items():
        shoal("bucket", "create", *swarm_option(bucket, "-s"), bucket, *settings)
    top.mkdir()
    for name, kind in ("", "directory"), ("flip", "file"), ("flop", "directory"), ("hard", "directory"):
        create(origin / name, kind)
    add_entries(ENTRIES)
    create(origin / "hard/one", "file")
    os.link(origin / "hard/one", origin / "hard/two")

    pairs = [(str(origin), f"{bucket}/tree/") for bucket in buckets]
    pairs += [(f"{bucket}/tree/", f"{top}/from-{bucket}") for bucket in buckets]
    pairs += [(f"{source}/tree/", f"{target}/{source}/") for source, target in itertools.product(buckets, repeat=2)]
    check_syncs(pairs)
    check_passes(pairs)
    check_backup(list(buckets))


main()
