"""The command shoal-migrate, which moves a MinIO server into a swarm. Its modules are not a public interface."""

import importlib.util
import sys


def main() -> int:
    if not all(map(importlib.util.find_spec, ("boto3", "tqdm"))):
        print("shoal-migrate: boto3 or tqdm is missing; run pip install './cli/python[migrate]'", file=sys.stderr)
        return 1
    from .command import run

    return run()
