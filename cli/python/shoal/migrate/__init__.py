"""The command shoal-migrate, which moves a MinIO server into a swarm. Its modules are not a public interface."""

import atexit
import gc
import importlib.util
import sys

ALLOCATIONS_PER_COLLECTION = 200_000  # more than the elements of a page of a listing, which have no cycles


def main() -> int:
    if not all(map(importlib.util.find_spec, ("boto3", "tqdm"))):
        print("shoal-migrate: boto3 or tqdm is missing; run pip install './cli/python[migrate]'", file=sys.stderr)
        return 1
    gc.set_threshold(ALLOCATIONS_PER_COLLECTION)
    from .command import run

    atexit.register(gc.freeze)  # The interpreter would otherwise search all of boto3 for garbage as it exits.
    return run()
