"""Runs the cells of the matrix that the environment selects; see README.md."""

import collections
import fnmatch
import os
import random
import shutil
import sys
import traceback

import backup_checks
import condition_checks
import file_checks
import remedy_checks
import rule_checks
import tree_checks
from clients import CLIENTS
from outcomes import Refusal, Warned
from testbed import WORK, Testbed

SAMPLE_SIZE = 350
# These cells have found faults that no other test covers, so every sample includes them.
REGRESSIONS = """
    guarded_source/fs/move-in/command no_fence/created/write/s3 no_fence/created/write/txn
    between/created/sse-default*/copy/s3 listing/encrypted/s3 read/encrypted/command/s3 append/fs/mount/*
    set_lifecycle/encrypted/all set_policy/encrypted set_website/encrypted set_notification/encrypted set_notification/fs
    set_several/fs/command set_several/fs/dashboard set_contradiction/created/command
    set_versions/fs/dashboard/2 set_versions/versioned/command/2 set_keep/no-undo/command set_compressed/encrypted/command
    tree_read/fs/mount/* tree_read/created/multipart/back tree_read/created/sync/objects tree_twice/fs/*
    tree_copy/fs/mount/swarms/fs/* tree_copy/created/compose/swarms/created/get tree_backup/fs/put tree_touched/fs
    tree_copy/fs/mount/mv/created/get tree_copy/created/compose/folders/fs/get
""".split()


def name_of(cell):
    return "/".join(
        getattr(part, "name", None) or getattr(part, "__name__", part) for part in cell
    )


def select(cells, patterns, seed):
    if not patterns:
        return random.Random(seed).sample(cells, SAMPLE_SIZE) + select(
            cells, REGRESSIONS, seed
        )
    if patterns == ["all"]:
        return cells
    return [
        cell
        for cell in cells
        if any(fnmatch.fnmatchcase(name_of(cell), pattern) for pattern in patterns)
    ]


def run_cell(bed, cell):
    """Returns the outcome and its explanation. A cell makes the same random choices in every run."""
    check, *arguments = cell
    random.seed(name_of(cell))
    try:
        check(bed, *arguments)
    except Refusal as refusal:
        return "refused", str(refusal)
    except Warned as warning:
        return "warned", str(warning)
    except Exception as error:
        return "wrong", f"{error}\n{traceback.format_exc()}"
    finally:
        shutil.rmtree(WORK / "local", ignore_errors=True)
    return "right", ""


def main(seed):
    patterns = os.environ.get("MATRIX", "").split()
    modules = (
        file_checks,
        condition_checks,
        rule_checks,
        remedy_checks,
        backup_checks,
        tree_checks,
    )
    cells = select(
        [cell for module in modules for cell in module.cells()], patterns, seed
    )
    if not cells:
        sys.exit(f"no cell matches {patterns}")
    for client in CLIENTS:
        if client.missing:
            print(f"without the client {client.name}: {client.missing}")
    counts = collections.Counter()
    with Testbed(node_count=3) as bed:
        for cell in cells:
            outcome, explanation = run_cell(bed, cell)
            counts[outcome] += 1
            if patterns or outcome == "wrong":
                print(
                    outcome,
                    name_of(cell),
                    explanation.replace("\n", "\n    "),
                    flush=True,
                )
    print(
        f"{len(cells)} cells:",
        ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()),
    )
    return 1 if counts["wrong"] else 0


if __name__ == "__main__":
    sys.exit(main(seed=sys.argv[1]))
