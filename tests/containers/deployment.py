"""The checks that follow each step of a test."""

import hashlib
import itertools
import json
import os
import pathlib
import signal
import subprocess
import time

import specs
from engine import Container, Image, Network, Spec, wait_for


def curl(url: str, *options: str, body: bytes | None = None) -> bytes | None:
    command = ["curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "60", *options, url]
    result = subprocess.run(command, input=body, capture_output=True, check=False)
    return result.stdout if result.returncode == 0 else None


def s3(container: Container, name: str, body: bytes | None = None) -> bytes | None:
    options = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{specs.ACCESS_KEY}:{specs.SECRET_KEY}"]
    options += ["--header", f"x-amz-content-sha256: {hashlib.sha256(body or b'').hexdigest()}"]
    options += ["--request", "PUT", "--data-binary", "@-"] if body else []
    return curl(f"http://{container.address}:3900/{specs.BUCKET}/{name}", *options, body=body)


def passes(container: Container, probe: str) -> bool:
    container.check_running()
    return curl(f"http://{container.address}:{container.spec.probes[probe]}") is not None


class Deployment:
    """The containers of one swarm, and the files that they have acknowledged."""

    def __init__(self, image: Image, network: Network, folder: pathlib.Path, members: list[Spec]) -> None:
        self.folder = folder
        self.containers = [Container(image, network, spec, folder / spec.hostname) for spec in members]
        self.files: dict[str, bytes] = {}
        self.swarm_id = ""

    def healthy_swarm(self, container: Container) -> str | None:
        result = container.exec("shoal", "status", "--json", "--all")
        if result.returncode != 0:
            return None
        status = json.loads(result.stdout)
        names = sorted(member["name"] for member in status["members"] if member["state"] != "gone")
        return status["swarm"] if names == [c.spec.hostname for c in self.containers] else None

    def verify(self, what: str) -> None:
        """All containers are ready members of the first swarm, and each serves all files and a new one."""
        for c in self.containers:
            wait_for(f"{what}: {c.spec.hostname} is ready", lambda: passes(c, "readiness"))
        for c in self.containers:
            swarm_id = wait_for(f"{what}: the status of {c.spec.hostname} is ok", lambda: self.healthy_swarm(c))
            self.swarm_id = self.swarm_id or swarm_id
            assert swarm_id == self.swarm_id, f"{what}: {c.spec.hostname} is in another swarm"
        for c, size in zip(self.containers, itertools.cycle([1_500_000, 100, 70_000])):
            name, body = f"file-{len(self.files)}", os.urandom(size)
            assert s3(c, name, body) is not None, f"{what}: {c.spec.hostname} stores no file"
            self.files[name] = body
        for c, (name, body) in itertools.product(self.containers, self.files.items()):
            assert s3(c, name) == body, f"{what}: {c.spec.hostname} does not return {name}"
        print(f"ok    {self.folder.name}: {what}; {len(self.files)} files", flush=True)

    def start(self, order: tuple[int, ...] | None = None) -> None:
        """With an order, a container starts when the previous one has found that names are missing."""
        for i in order or range(len(self.containers)):
            c = self.containers[i]
            c.start()
            if order and i != order[-1]:
                time.sleep(2)
                assert not passes(c, "readiness"), f"{c.spec.hostname} is ready before the swarm is complete"
                wait_for(f"{c.spec.hostname} is alive while it waits", lambda: passes(c, "liveness"))

    def stop(self, signal_number: int = signal.SIGTERM) -> None:
        for c in self.containers:
            c.stop(signal_number)
