"""Requests to the two servers, and to the swarm through the shoal command."""

import base64
import contextlib
import functools
import hashlib
import os
import subprocess
import time
from collections.abc import Callable, Generator, Iterable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, as_completed, wait
from typing import Any, TypeVar
from xml.etree import ElementTree

import boto3  # type: ignore[import-not-found, import-untyped, unused-ignore]
import botocore  # type: ignore[import-not-found, import-untyped, unused-ignore]

from .report import MigrationError

T = TypeVar("T")
R = TypeVar("R")

ClientError = botocore.exceptions.ClientError
CONNECTION_ERRORS = (botocore.exceptions.ConnectionError, botocore.exceptions.HTTPClientError)
ERRORS = (MigrationError, ClientError, botocore.exceptions.BotoCoreError, OSError)
ATTEMPTS_MAX = 5
JOBS_MAX = 64
TIMEOUT_S = 300
TRANSIENT_STATUSES = (429, 500, 502, 503, 504)
STATUS_DISK_FULL = 507
STATUS_DEGRADED = 7  # of "shoal status"


@functools.cache
def _session() -> Any:
    """Each session parses the model of the S3 API, so the servers share one."""
    return boto3.session.Session()


class Server:
    def __init__(self, url: str, root: tuple[str, str], *, read_only: bool) -> None:
        self.url, self.root, self._read_only = url.rstrip("/"), root, read_only
        self._region = _session().region_name or "us-east-1"
        self._http = botocore.httpsession.URLLib3Session(os.environ.get("AWS_CA_BUNDLE", True), timeout=TIMEOUT_S)
        self.s3 = self.client(root)
        # A blind retry of a request that adds a version could add it twice.
        self.s3_once = self.client(root, attempts=1)

    def _guard(self, request: Any, **_: object) -> None:
        if self._read_only and request.method not in ("GET", "HEAD"):
            raise AssertionError(f"a {request.method} request would change the source")

    def client(self, key: tuple[str, str] | None, attempts: int = ATTEMPTS_MAX) -> Any:
        access_key, secret_key = key or (None, None)
        config = botocore.config.Config(
            signature_version="s3v4" if key else botocore.UNSIGNED,
            s3={"addressing_style": "path"},
            retries={"mode": "standard", "total_max_attempts": attempts},
            max_pool_connections=JOBS_MAX,
            read_timeout=TIMEOUT_S,
            request_checksum_calculation="when_required",
            response_checksum_validation="when_required",
        )
        client = _session().client(
            "s3",
            self._region,
            endpoint_url=self.url,
            aws_access_key_id=access_key,
            aws_secret_access_key=secret_key,
            config=config,
        )
        client.meta.events.register("before-send", self._guard)
        for put in ("PutObject", "CreateMultipartUpload"):  # Unlike AWS, both servers store any metadata.
            client.meta.events.unregister(f"before-parameter-build.s3.{put}", botocore.handlers.validate_ascii_metadata)
        return client

    def send(self, method: str, path: str, body: bytes = b"", **headers: str) -> Any:
        """Sends a document as it is. boto3's models lack the servers' extensions, and would drop them silently."""
        if body:
            headers["Content-MD5"] = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
        request = botocore.awsrequest.AWSRequest(method, f"{self.url}/{path}", headers, body)
        self._guard(request)
        botocore.auth.S3SigV4Auth(botocore.credentials.Credentials(*self.root), "s3", self._region).add_auth(request)
        return self._http.send(request.prepare())

    def _get_with_retries(self, path: str) -> Any:
        for attempt in range(ATTEMPTS_MAX - 1):
            with contextlib.suppress(*CONNECTION_ERRORS):
                if (response := self.send("GET", path)).status_code not in TRANSIENT_STATUSES:
                    return response
            time.sleep(2**attempt / 2)
        return self.send("GET", path)

    def get(self, path: str) -> bytes:
        """Returns an empty document if there is none."""
        response = self._get_with_retries(path)
        return b"" if response.status_code == 404 else _content(response)

    def put(self, path: str, document: bytes) -> None:
        """An empty document removes the setting."""
        _content(self.send("PUT" if document else "DELETE", path, document))


def is_outage(error: Any) -> bool:
    """Whether the error can have a cause that affects every object."""
    if isinstance(error, ClientError):
        return error.response["ResponseMetadata"]["HTTPStatusCode"] in (*TRANSIENT_STATUSES, STATUS_DISK_FULL)
    return isinstance(error, (*CONNECTION_ERRORS, OSError))


def _content(response: Any) -> bytes:
    if response.status_code < 300:
        return bytes(response.content)
    try:
        message = parse_xml(response.content).findtext("Message")
    except ElementTree.ParseError:
        message = response.text[:200].strip()
    raise MigrationError(f"{response.url}: status {response.status_code}: {message}")


def parse_xml(document: bytes) -> ElementTree.Element:
    """Removes the namespace. An empty document gives an element without children."""
    root = ElementTree.fromstring(document or b"<None/>")
    for element in root.iter():
        element.tag = element.tag.rpartition("}")[2]
    return root


def shoal(command: list[str], *arguments: str, stdin: str = "") -> str:
    result = subprocess.run([*command, *arguments], input=stdin, capture_output=True, encoding="utf-8", check=False)
    if result.returncode not in (0, STATUS_DEGRADED):
        raise MigrationError(result.stderr.strip() or f"{command[0]}: exit status {result.returncode}")
    return result.stdout


def in_parallel(jobs: int, function: Callable[[T], R], items: Iterable[T]) -> Generator[R, None, None]:
    """Unlike Executor.map, it takes an item only when a thread is free. The results come in any order."""
    with ThreadPoolExecutor(jobs) as pool:
        running: set[Future[R]] = set()
        for item in items:
            running.add(pool.submit(function, item))
            if len(running) == jobs:
                done, running = wait(running, return_when=FIRST_COMPLETED)
                yield from (future.result() for future in done)
        yield from (future.result() for future in as_completed(running))
