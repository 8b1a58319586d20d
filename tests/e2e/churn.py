"""churn.py DIRECTORY SEED COUNT: makes random changes to a few names, so that they often replace each other."""

import contextlib
import random
import shutil
import sys
import time
from pathlib import Path

ROOT, SEED, COUNT = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
rng = random.Random(SEED)


def draw_path() -> Path:
    return ROOT.joinpath(*rng.choices(["0", "1", "2", "é 3"], k=rng.randint(1, 3)))


def remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def append(path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("ab") as file:
        file.write(rng.randbytes(rng.choice([0, 10, 1000, 40000])))


def become_file(path: Path) -> None:
    remove(path)
    append(path)


def become_directory(path: Path) -> None:
    remove(path)
    append(path / "0")


def link(path: Path) -> None:
    path.symlink_to("missing/target")


def rename(path: Path) -> None:
    path.rename(draw_path())


def chmod(path: Path) -> None:
    path.chmod(rng.choice([0o700, 0o750, 0o755]))


ACTIONS = {append: 8, rename: 6, chmod: 2, become_directory: 2, become_file: 1, remove: 1, link: 1, Path.mkdir: 1}
for action in rng.choices(list(ACTIONS), list(ACTIONS.values()), k=COUNT):
    with contextlib.suppress(OSError):
        action(draw_path())
    time.sleep(0.011)  # Longer than a tick, so no two files have the same time.
