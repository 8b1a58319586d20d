"""The ways to write and read a value.

A route has write(key, content), remove(key) and read(key), which returns None for a missing key. All three raise
Refused for an error. dump(site) returns the ledger's values of all keys in the swarm, or in its restored copy.
"""

import base64
import dataclasses
import http.client
import json
import random
import tempfile
from pathlib import Path

import signing
from ledger import value_of
from processes import LIMIT_S, Failure, Refused, require, run
from services import ETCD_PORT, S3_PORT
from swarm import MIB, Shoal

NOT_FOUND = 3


@dataclasses.dataclass
class Site:
    shoal: Shoal
    etcd_port: int


def values_in(directory):
    files = (path for path in Path(directory).rglob("*") if path.is_file())
    return {str(path.relative_to(directory)): value_of(path.read_bytes()) for path in files}


def request(port, method, target, body, headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT_S)
    try:
        connection.request(method, target, body, headers)
        response = connection.getresponse()
        return response.status, response.read()
    except TimeoutError:
        raise Failure(f"no response within {LIMIT_S} s: {method} {target}") from None
    except (OSError, http.client.HTTPException) as error:
        raise Refused(repr(error)) from None
    finally:
        connection.close()


class Files:
    """A route whose keys are the files of one folder."""

    size_max = 3 * MIB

    def __init__(self, folder):
        self.folder = folder

    def dump(self, site):
        with tempfile.TemporaryDirectory(dir=".") as directory:
            site.shoal("get", "-r", self.folder, directory, accept=(0, NOT_FOUND))
            return values_in(directory)


class Commands(Files):
    """Each command uses any of the clients, so one node reads the writes of another."""

    def __init__(self, folder, clients):
        super().__init__(folder)
        self.clients = clients

    def shoal(self, *args, **options):
        return random.choice(self.clients)(*args, **options)

    def write(self, key, content):
        self.shoal("put", "-", self.folder + key, stdin=content)

    def remove(self, key):
        self.shoal("rm", self.folder + key)

    def read(self, key):
        try:
            return self.shoal("get", self.folder + key, "-")
        except Refused as error:
            if error.status == NOT_FOUND:
                return None
            raise


class Jobs(Commands):
    """A job copies its standard input to its output file."""

    size_max = 64 << 10

    def write(self, key, content):
        name = self.folder + key
        self.shoal("run", "--wait", "30s", "--out", name, "--", "dd", "status=none", f"of={name}", stdin=content)


class S3(Files):
    def __init__(self, folder, access_key):
        super().__init__(folder)
        self.access_key = access_key

    def call(self, method, key, body=b""):
        target, headers = f"/{self.folder}{key}", {"host": f"127.0.0.1:{S3_PORT}"}
        signing.sign(self.access_key, method, target, headers, body)
        status, content = request(S3_PORT, method, target, body, headers)
        if method == "GET" and status == 404:
            return None
        require(status in (200, 204), f"status {status}: {content[:300]!r}")
        return content

    def write(self, key, content):
        self.call("PUT", key, content)

    def remove(self, key):
        self.call("DELETE", key)

    def read(self, key):
        return self.call("GET", key)


class Mounts(Files):
    """Writes through one mount, and reads through the other.

    Only child processes open the files. A descriptor in this process would make every fork wait for the mount, also
    the fork that ends a partition.
    """

    def __init__(self, name, writer, reader):
        super().__init__(f"shared/{name}/")
        self.writer, self.reader = Path(writer, name), Path(reader, name)
        self.draft = Path(writer, f"{name}.draft")
        run("mkdir", self.writer)

    def write(self, key, content):
        run("dd", "status=none", "bs=128K", "conv=fsync", f"of={self.draft}", stdin=content)
        run("mv", self.draft, self.writer / key)

    def remove(self, key):
        run("rm", self.writer / key)

    def read(self, key):
        try:
            return run("cat", self.reader / key)
        except Refused as error:
            if "No such file or directory" in str(error):
                return None
            raise


class Etcd:
    size_max = 128 << 10

    @staticmethod
    def call(method, port=ETCD_PORT, **fields):
        body = json.dumps({name: base64.b64encode(value).decode() for name, value in fields.items()})
        status, content = request(port, "POST", f"/v3/kv/{method}", body, {})
        require(status == 200, f"status {status}: {content[:300]!r}")
        pairs = json.loads(content).get("kvs", [])
        return {base64.b64decode(pair["key"]).decode(): base64.b64decode(pair.get("value", "")) for pair in pairs}

    def write(self, key, content):
        self.call("put", key=key.encode(), value=content)

    def remove(self, key):
        self.call("deleterange", key=key.encode())

    def read(self, key):
        return self.call("range", key=key.encode()).get(key)

    def dump(self, site):
        contents = self.call("range", site.etcd_port, key=b"\0", range_end=b"\0")
        return {key: value_of(content) for key, content in contents.items()}
