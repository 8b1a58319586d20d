"""ignore_differential.py SHOAL CASES [FILE...]: generated rules mean what they mean to git, or are refused by line.

Each FILE is a further case, which must not be refused.
"""

import os
import random
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

TREE = Path("tree")
DIRECTORIES = ["", "a/", "a/b/", "a/x/b/", "a/x/y/", "ab/", "c d/"]
NAMES = ["k", "key", "k.o", "z1", "#k", "!k", "; a", "key # ok", "k ", " k", "{k,z}", '"k"', "- k", "[k]", "k*", "]"]
PIECES = ["a", "b", "x", "k", "key", "k.o", "c d", "*", "*", "**", "***", "?", "k*", "*.o", "**y", "[a-k]"]
ODD_PIECES = [
    *["[!a]", "[^k]*", "[]k]", "[k-a]", "[a-]", "[[:alpha:]]", "[[:k:]]", "[k", "[a/k]", "[\\]]", "z[[:digit:]]"],
    *["\\#k", "\\!k", "; a", "key # ok", "key \\# ok", "k\\ ", "\\ k", "{k,z}", "\\{k,z}", '"k"', '\\"k"', "- k"],
    *["\\[k]", "k\\*", "\\k", "k\\", ".", "..", "", "#k", "!k", " k", "k\t", "a**"],
]
EXACT = ["a/***/b", "; a", "key \\# ok", "\\#k", "\\!k", "k\\ ", "k  ", "*\n!*/\n!k", "a/\n!a/k", "a/**\n!a/k", "**/b/"]


def draw_line(draw: random.Random) -> str:
    pieces = [draw.choice(ODD_PIECES if draw.random() < 0.1 else PIECES) for _ in range(draw.choice([1, 1, 2, 3]))]
    start = draw.choice(["", "", "!"]) + draw.choice(["", "", "/"])
    return start + "/".join(pieces) + draw.choice(["", "", "", "/", " "])


def kept_by_git(paths: list[str]) -> set[str]:
    command = ["git", "-C", str(TREE), "--git-dir", "../git/.git", "--work-tree", ".", "check-ignore", "-z", "--stdin"]
    result = subprocess.run(command, input="\0".join(paths), capture_output=True, text=True, check=False)
    assert result.returncode in (0, 1), result.stderr
    return set(paths) - set(result.stdout.split("\0"))


def compare(shoal: str, paths: list[str], texts: dict[str, bytes]) -> str:
    """Returns the refusal, or "" if both agree."""
    for directory in ("", "a/"):
        for name in (".gitignore", ".shoalignore"):
            (TREE / directory / name).write_bytes(texts.get(directory, b""))
    command = [shoal, "put", "-r", "--dry-run", str(TREE), "docs/t/"]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        assert re.search(r"\.shoalignore:\d+: ", result.stderr), (texts, result.stderr)
        return result.stderr
    stored = {line.partition("docs/t/")[2] for line in result.stdout.split("\n")} & set(paths)
    wanted = kept_by_git(paths)
    assert stored == wanted, f"{texts}: only Shoal takes {stored - wanted}, and only git {wanted - stored}"
    return ""


def main() -> None:
    shoal, cases = sys.argv[1], int(sys.argv[2])
    os.environ.update(GIT_CONFIG_GLOBAL=os.devnull, GIT_CONFIG_NOSYSTEM="1")
    subprocess.run(["git", "init", "-q", "git"], check=True)
    paths = [directory + name for directory in DIRECTORIES for name in NAMES]
    for path in paths:
        (TREE / path).parent.mkdir(parents=True, exist_ok=True)
        (TREE / path).touch()

    for text in [*map(str.encode, EXACT), b"#include the icons\nIcon[\r]\nk\r\n", *(Path(name).read_bytes() for name in sys.argv[3:])]:
        refusal = compare(shoal, paths, {"": text})
        assert not refusal, refusal
    refusals: Counter[str] = Counter()
    for seed in range(cases):
        draw = random.Random(seed)
        directories = draw.choice([[""], [""], ["a/"], ["", "a/"]])
        texts = {name: "\n".join(draw_line(draw) for _ in range(draw.randint(1, 4))).encode() for name in directories}
        refusals[re.sub(r".*?:\d+: |[':;].*", "", compare(shoal, paths, texts).strip())] += 1
    print(*(f"{count} {cause or 'agree with git'}" for cause, count in refusals.most_common()), sep="\n")
    assert refusals[""] > cases / 2


if __name__ == "__main__":
    main()
