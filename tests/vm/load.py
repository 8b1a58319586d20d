"""S3 clients on the host, which keep a Service busy."""

import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import boto3
import botocore.config
import botocore.exceptions

BUCKET = "photos"
SIZES = [100, 100, 100, 70_000]
PAUSE_S = 1
RETRYING = 10  # attempts
TIMEOUT_S = 300
S3_ERRORS = (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)


def s3_client(address: str, key: tuple[str, ...], attempts: int = 1) -> Any:
    timeouts = {"connect_timeout": TIMEOUT_S, "read_timeout": TIMEOUT_S}
    config = botocore.config.Config(retries={"total_max_attempts": attempts}, proxies={}, **timeouts)
    return boto3.client("s3", "us-east-1", endpoint_url=f"http://{address}:3900", aws_access_key_id=key[0],
                        aws_secret_access_key=key[1], config=config)  # fmt: skip


def read(s3: Any, name: str) -> bytes:
    return s3.get_object(Bucket=BUCKET, Key=name)["Body"].read()


class Load:
    """One client keeps its connection, and the other opens a new one for each file. Each stores a file and reads it."""

    def __init__(self, address: str, key: tuple[str, ...], attempts: int = 1) -> None:
        self.clients = {name: s3_client(address, key, attempts) for name in ["keeping", "closing"]}
        self.files: dict[str, bytes] = {}
        self.failures: list[str] = []
        self.ending, self.pool = threading.Event(), ThreadPoolExecutor()

    def __enter__(self) -> "Load":
        self.workers = [self.pool.submit(self.work, name) for name in self.clients]
        return self

    def __exit__(self, *_: object) -> None:
        self.ending.set()
        for worker in self.workers:
            worker.result()
        assert not self.failures, "\n".join(self.failures)
        assert self.files

    def work(self, client: str) -> None:
        s3 = self.clients[client]
        for size in itertools.cycle(SIZES):
            name, body = f"{client}/{time.time_ns()}", os.urandom(size)
            try:
                s3.put_object(Bucket=BUCKET, Key=name, Body=body)
                self.files[name] = body
                assert read(s3, name) == body, f"{name} has other content"
            except S3_ERRORS as error:
                self.failures.append(f"{time.strftime('%T')} {name}: {error}")
            if client == "closing":
                s3.close()
            if self.ending.wait(PAUSE_S):
                return
