"""Takes one step on a folder with a Python library, and prints its seconds, without the start and the connection.

python_clients.py client|fsspec|s3fs put|get|list|copy|remove FROM [TO]
"""

import os
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

THREADS = 16  # for the steps that the client has only for single files
Steps = dict[str, Callable[..., object]]


def client_steps() -> Steps:
    import shoal

    client = shoal.connect()

    def for_each(folder: str, step: Callable[[str], object]) -> None:
        with ThreadPoolExecutor(THREADS) as pool:
            list(pool.map(step, [file.name for file in client.list(folder)]))

    return {
        "put": client.upload_tree,
        "get": client.download_tree,
        "list": lambda folder: list(client.list(folder)),
        "copy": lambda source, target: for_each(source, lambda name: client.copy(name, target)),
        "remove": lambda folder: for_each(folder, client.remove),
    }


def fsspec_steps(library: str, bucket: str) -> Steps:
    import fsspec

    if library == "s3fs":
        fs = fsspec.filesystem("s3", endpoint_url=os.environ["S3_URL"])
    else:
        from shoal.filesystem import ShoalFileSystem

        fs = ShoalFileSystem()
    fs.exists(bucket)
    return {
        "put": lambda source, target: fs.put(source, target, recursive=True),
        "get": lambda source, target: fs.get(source, target, recursive=True),
        "list": lambda folder: fs.ls(folder, detail=True),
        "copy": lambda source, target: fs.copy(source, target, recursive=True),
        "remove": lambda folder: fs.rm(folder, recursive=True),
    }


def main(library: str, step: str, *operands: str) -> None:
    bucket = operands[step == "put"].partition("/")[0]
    steps = client_steps() if library == "client" else fsspec_steps(library, bucket)
    began = time.monotonic()
    steps[step](*operands)
    print(time.monotonic() - began)


if __name__ == "__main__":
    main(*sys.argv[1:])
