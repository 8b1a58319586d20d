"""Real nodes and gateways for the S3 tests. Everything listens on the loopback address."""

import dataclasses
import functools
import http.client
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import sys
import xml.etree.ElementTree as ElementTree

import boto3
import botocore.config
import botocore.exceptions

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "shared"))
import nodes
import signing
from waiting import LIMIT_S
from waiting import wait_for as wait_for

SHOAL = os.environ["SHOAL"]
SESSION = boto3.session.Session()
ROLE = {"RoleArn": "arn:aws:iam::000000000000:role/any", "RoleSessionName": "test"}


def error_of(call, *args, **kwargs):
    """The HTTP status and the error code of a boto3 call that must fail."""
    try:
        call(*args, **kwargs)
    except botocore.exceptions.ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"], error.response["Error"]["Code"]
    raise AssertionError("the request succeeded")


@dataclasses.dataclass(frozen=True)
class Key:
    name: str
    access_key: str
    secret_key: str
    token: str | None = None


@dataclasses.dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def text_of(self, element):
        return ElementTree.fromstring(self.body).findtext("{*}" + element)

    @property
    def error(self):
        """The status and the error code, as from error_of."""
        return self.status, self.text_of("Code") if self.status >= 300 and self.body else None


def read_response(connection, method="GET"):
    response = http.client.HTTPResponse(connection, method=method)
    response.begin()
    return Response(response.status, response.headers, response.read())


class Process(nodes.Daemon):
    """A gateway of any kind. The constructor returns when it has printed its ready line."""

    def __init__(self, stem, *args, program=SHOAL):
        super().__init__(stem, program, *args)
        self.await_ready()

    def memory_bytes(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.search(r"^VmHWM:\s*(\d+)", status, re.MULTILINE)[1]) * 1024


class Gateway(Process):
    def __init__(self, stem, data, key, certificate, options, program=SHOAL):
        tls = ["--cert", certificate, "--key", certificate.with_suffix(".key")] if certificate else []
        # The number is the same on every machine.
        threads = [] if "--threads" in options else ["--threads", 2]
        super().__init__(stem, "s3", "-d", data, "--listen", "127.0.0.1:0", *tls, *threads, *options, program=program)
        self.key, self.certificate = key, certificate and str(certificate)
        self.host = f"127.0.0.1:{self.port}"
        self.url = f"{'https' if certificate else 'http'}://{self.host}"

    def client(self, key=..., service="s3", **config):
        """A boto3 client that does not retry. The default is the key "main", and None is anonymous."""
        key = self.key if key is ... else key
        config = {"retries": {"total_max_attempts": 1}, "read_timeout": LIMIT_S, "max_pool_connections": 64, **config}
        if key is None:
            config["signature_version"] = botocore.UNSIGNED
        return SESSION.client(
            service,
            endpoint_url=self.url,
            region_name=config.pop("region_name", "us-east-1"),
            aws_access_key_id=key and key.access_key,
            aws_secret_access_key=key and key.secret_key,
            aws_session_token=key and key.token,
            verify=self.certificate,
            config=botocore.config.Config(**config),
        )

    def assume_role(self, key=..., **parameters):
        found = self.client(key, service="sts").assume_role(**ROLE, **parameters)["Credentials"]
        return Key("temporary", found["AccessKeyId"], found["SecretAccessKey"], found["SessionToken"])

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.port), LIMIT_S)
        if self.certificate:
            context = ssl.create_default_context(cafile=self.certificate)
            return context.wrap_socket(connection, server_hostname="127.0.0.1")
        return connection

    def head(self, method, target, headers=None, body=b"", key=..., **options):
        """The bytes of a request's head, with Signature Version 4 unless the key is None. The target is already
        encoded. A header with the value None is left out. The options are those of signing.sign."""
        key = self.key if key is ... else key
        given = {name.lower(): value for name, value in (headers or {}).items()}
        headers = {"host": self.host, "content-length": str(len(body)), **given}
        headers = {name: value for name, value in headers.items() if value is not None}
        if key and key.token:
            headers["x-amz-security-token"] = key.token
        if key:
            signing.sign(key, method, target, headers, body, **options)
        return signing.head_bytes(method, target, headers)

    def exchange(self, data):
        """Sends these bytes on a new connection, and reads one response."""
        with self.connect() as connection:
            connection.sendall(data)
            return read_response(connection, data[:8].split()[0].decode())

    def raw(self, method, target, headers=None, body=b"", key=..., **options):
        """Sends one request exactly as it is given; see head."""
        return self.exchange(self.head(method, target, headers, body, key, **options) + body)

    def metric(self, name):
        text = self.raw("GET", "/_shoal/metrics", key=None).body.decode()
        return next((float(line.split()[-1]) for line in text.splitlines() if line.startswith(name + " ")), 0)


class Swarm(nodes.Swarm):
    """Adds keys and gateways. As a context manager it stops all of its processes, and fails if one has crashed."""

    def __init__(self, folder, node_count=1, has_key=True):
        super().__init__(SHOAL, folder, node_count)
        self.has_key, self.gateways = has_key, []

    def __enter__(self):
        try:
            self.found("--arcs", "4")
            if self.has_key:
                self.main = self.new_key("main", "--create-buckets")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        processes = [*self.gateways, *self.nodes.values()]
        try:
            for process in processes:
                process.stop()
        finally:
            for process in processes:
                process.kill()

    def new_key(self, name, *flags):
        key = json.loads(self.shoal("key", "new", name, *flags, "--json"))
        return Key(name, key["access_key"], key["secret_key"])

    @functools.cached_property
    def certificate(self):
        path = self.folder.with_suffix(".pem")
        command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=localhost"
        names = "subjectAltName=IP:127.0.0.1,DNS:localhost"
        files = ["-out", path, "-keyout", path.with_suffix(".key")]
        subprocess.run([*command.split(), "-addext", names, *files], check=True, capture_output=True)
        return path

    def start_gateway(self, *options, node=1, tls=False):
        stem = self.data(f"gateway{len(self.gateways) + 1}")
        gateway = Gateway(stem, self.data(node), self.main, self.certificate if tls else None, options)
        self.gateways.append(gateway)
        return gateway
