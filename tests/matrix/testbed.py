"""A swarm with its gateways, and the machines that use it. Each part starts when a cell first needs it."""

import contextlib
import functools
import http.server
import itertools
import json
import os
import pathlib
import subprocess
import threading

import shoal.filesystem
from harness import LIMIT_S, SHOAL, Process, Swarm, wait_for
from outcomes import Failure

WORK = pathlib.Path(os.environ["WORK"])
SSE_KEYS = WORK / "sse.keys"
WEBSITE_DOMAIN = "sites.test"
NUMBERS = itertools.count(1)


def unique_name():
    """Errors quote names, so a name must not contain a word that could pass for a cause."""
    return f"n{next(NUMBERS):05}"


def new_directory():
    path = WORK / "local" / unique_name()
    path.mkdir(parents=True)
    return path


class Machine:
    """The keys that a client has: "right" ones, "none", or "wrong" keys of encrypted buckets."""

    def __init__(self, bed, keys):
        self.bed = bed
        self.key_directory = WORK / f"keys-{keys}"
        self.key_directory.mkdir(mode=0o700, exist_ok=True)
        self.environment = {
            "SHOAL_BUCKET_KEYS": str(self.key_directory),
            "SHOAL_S3_SSE_KEYS_FILE": str(SSE_KEYS) if keys == "right" else "",
        }
        self.warnings = ""  # of the latest command
        self.mounts = {}

    def key_file(self, bucket):
        return self.key_directory / f"{bucket}.key"

    def run(self, command, *args, program=SHOAL, remote=False, stdin=b""):
        swarm = ["-s", self.bed.login] if remote else ["-d", self.bed.data]
        words = [program, command, *swarm, *args]
        environment = os.environ | self.environment
        result = subprocess.run(
            words, input=stdin, env=environment, capture_output=True, timeout=LIMIT_S
        )
        self.warnings = result.stderr.decode(errors="replace")
        assert result.returncode >= 0, f"{command} has crashed: {self.warnings}"
        if result.returncode != 0:
            raise Failure(f"status {result.returncode}: {self.warnings.strip()}")
        return result.stdout

    @functools.cached_property
    def _filesystem(self):
        filesystem = shoal.filesystem.ShoalFileSystem(
            dirs=[str(self.bed.data)], skip_instance_cache=True
        )
        self.bed.cleanup.callback(filesystem.client.close)
        return filesystem

    @property
    def filesystem(self):
        """libshoal finds its keys through the environment, so only one machine can use it at a time."""
        os.environ.update(self.environment)
        return self._filesystem

    @property
    def library(self):
        return self.filesystem.client

    def mounted(self, name):
        """The path of a file in a mount of its bucket."""
        bucket, key = name.split("/", 1)
        if bucket not in self.mounts:
            self.mounts[bucket] = self._mount(bucket)
        return self.mounts[bucket] / key

    def _mount(self, bucket):
        path = WORK / "mounts" / unique_name()
        path.mkdir(parents=True)
        self.run("mount", bucket, path)
        self.bed.cleanup.callback(
            subprocess.run, ["fusermount3", "-uz", path], check=True
        )
        return path


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.names.add(event["Key"])
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class Testbed:
    def __init__(self, node_count, is_empty=False):
        self.swarm = Swarm(WORK / unique_name(), node_count, has_key=not is_empty)
        self.data = self.swarm.data(1)
        self.cleanup = contextlib.ExitStack()
        self.machines = {
            keys: Machine(self, keys) for keys in ("right", "none", "wrong")
        }
        self.admin = self.machines["right"]
        self.customer_buckets = (
            set()
        )  # S3 requests for their objects bring an SSE-C key

    def __enter__(self):
        self.cleanup.enter_context(self.swarm)
        return self

    def __exit__(self, *_):
        self.cleanup.close()

    @functools.cached_property
    def login(self):
        name = unique_name()
        ticket = self.admin.run("invite", "--client", "--allow", "admin")
        subprocess.run(
            [SHOAL, "login", "--as", name],
            input=ticket,
            capture_output=True,
            check=True,
        )
        return name

    @functools.cached_property
    def webhook(self):
        server = self.cleanup.enter_context(
            http.server.ThreadingHTTPServer(("127.0.0.1", 0), Webhook)
        )
        server.names = set()
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        self.cleanup.callback(server.shutdown)
        return server

    @functools.cached_property
    def gateway(self):
        self.admin.run("key", "allow", self.swarm.main.name, "*", "--owner")
        webhook = f"hook=http://127.0.0.1:{self.webhook.server_port}/"
        options = (
            "--sse-keys-file",
            SSE_KEYS,
            "--webhook",
            webhook,
            "--website-domain",
            WEBSITE_DOMAIN,
        )
        return self.swarm.start_gateway(*options)

    @functools.cached_property
    def s3(self):
        return self.gateway.client()

    @functools.cached_property
    def dashboard(self):
        """The port and a token. The dashboard has no keys."""
        os.environ.update(self.machines["none"].environment)
        process = Process(
            self.swarm.data("web"), "web", "-d", self.data, "--listen", "127.0.0.1:0"
        )
        self.cleanup.callback(process.stop)
        return process.port, self.admin.run(
            "web", "token", "--valid-for", "1d"
        ).decode().strip()

    def versions(self, *names):
        """All versions in the folders of these files. A tree command stores its directories as separate changes."""
        folders = [name.rpartition("/")[0] + "/" for name in names]
        files = [
            file
            for folder in folders
            for file in self.admin.library.list(folder, old_versions=True)
        ]
        return [
            (file.name, file.version, file.size, file.is_old)
            for file in files
            if file.name not in folders
        ]

    def settings(self, bucket):
        fields = json.loads(self.admin.run("bucket", "--json", "stat", bucket))
        counts = "files", "size", "kept_versions", "kept_size"
        return {name: value for name, value in fields.items() if name not in counts}

    def await_event(self, name):
        wait_for("the event arrives", lambda: name in self.webhook.names)
