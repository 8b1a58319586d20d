"""lmdb_pages.py FILE [TREE]: prints one page of each kind in an LMDB file, as "TREE KIND OFFSET ROWS".

With TREE, it prints all pages of that tree. It shares no code with the node's own page reader.
"""

import struct
import sys
from collections import defaultdict
from pathlib import Path

BRANCH, BIG, NO_PAGE = 1, 1, 2**64 - 1
data = Path(sys.argv[1]).read_bytes()
pages = defaultdict(list)


def number(layout, at):
    return struct.unpack_from(layout, data, at)[0]


PAGE = number("I", 40)


def walk(tree, page):
    if page == NO_PAGE:
        return
    start = page * PAGE
    rows = (number("H", start + 12) - 16) // 2
    is_branch = number("H", start + 10) == BRANCH
    pages[tree, "branch" if is_branch else "leaf"].append((start, rows))
    for i in range(rows):
        node = start + number("H", start + 16 + 2 * i)
        size, flags, key_size = struct.unpack_from("IHH", data, node)
        value = node + 8 + key_size
        if is_branch:
            walk(tree, size | flags << 32)
        elif tree == "tables":
            walk(
                data[node + 8 : value].decode().replace(" ", "-"),
                number("Q", value + 40),
            )
        elif flags & BIG:
            run = number("Q", value) * PAGE
            pages[tree, "overflow"].append((run, 1))
            if size > PAGE:
                pages[tree, "value"].append((run + PAGE, 1))


older, newer = sorted([0, PAGE], key=lambda meta: number("Q", meta + 144))
print("meta older", older, 0)
print("meta newer", newer, 0)
walk("free", number("Q", newer + 80))
walk("tables", number("Q", newer + 128))
for (name, kind), found in pages.items():
    chosen = (
        found
        if name in sys.argv[2:]
        else [found[0 if kind == "branch" else len(found) // 2]]
    )
    for offset, count in chosen:
        print(name, kind, offset, count)
