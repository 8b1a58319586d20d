"""Tests the container image, the Compose files and the Helm chart without a container engine. See README.md."""

import argparse
import hashlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import specs
from engine import Container, Image, Network, Spec, run, wait_for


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
    if container.spec.probes:
        return curl(f"http://{container.address}:{container.spec.probes[probe]}") is not None
    return container.exec(*container.image.config["Healthcheck"]["Test"][1:]).returncode == 0


class Deployment:
    """The containers of one Compose file or chart, and the files that they have acknowledged."""

    def __init__(self, image: Image, network: Network, folder: pathlib.Path, members: list[Spec]) -> None:
        self.image, self.network, self.folder = image, network, folder
        self.containers = [self.create(spec) for spec in members]
        self.files: dict[str, bytes] = {}
        self.swarm_id = ""

    def create(self, spec: Spec) -> Container:
        return Container(self.image, self.network, spec, self.folder / spec.hostname)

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
                if c.spec.probes:
                    wait_for(f"{c.spec.hostname} is alive while it waits", lambda: passes(c, "liveness"))

    def stop(self, signal_number: int = signal.SIGTERM) -> None:
        for c in self.containers:
            c.stop(signal_number)


def test_one(image: Image, network: Network, work: pathlib.Path) -> None:
    d = Deployment(image, network, work / f"one-{image.architecture}", specs.from_compose("one-node.yaml"))
    (c,) = d.containers
    d.start()
    d.verify("an empty volume")
    env = {name: os.environ[name] for name in ["PATH", "HOME"]}
    env |= {"AWS_ACCESS_KEY_ID": specs.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": specs.SECRET_KEY}
    env |= {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull, "AWS_DEFAULT_REGION": "us-east-1"}
    aws = ["aws", "--endpoint-url", f"http://{c.address}:3900", "s3", "cp"]
    d.files["multipart"] = os.urandom(9_000_000)
    (work / "sent").write_bytes(d.files["multipart"])
    run(*aws, work / "sent", f"s3://{specs.BUCKET}/multipart", env=env)
    run(*aws, f"s3://{specs.BUCKET}/multipart", work / "received", env=env)
    assert (work / "received").read_bytes() == d.files["multipart"]
    print(f"ok    {d.folder.name}: the AWS CLI stores and reads a file")
    dashboard, cookies = f"http://{c.address}:3901", str(work / "cookies")
    curl(c.exec("shoal", "web", "login", "--url", dashboard).stdout.strip(), "--cookie-jar", cookies)
    assert b"<html" in (curl(dashboard, "--cookie", cookies) or b"")
    assert curl(f"{dashboard}/api/overview", "--cookie", cookies)
    print(f"ok    {d.folder.name}: a login link opens the dashboard")
    d.stop()
    d.start()
    d.verify("a restart")
    d.stop()


def test_three(image: Image, network: Network, folder: pathlib.Path, members: list[Spec], orders: int) -> Deployment:
    """Returns the last deployment, which still runs."""
    d = None
    for order in list(itertools.permutations(range(3)))[-orders:]:
        if d:
            d.stop()
            shutil.rmtree(folder)
        d = Deployment(image, network, folder, members)
        d.start(order)
        d.verify(f"started in the order {order}")
    for signal_number in [signal.SIGTERM, signal.SIGKILL]:
        d.stop(signal_number)
        d.start()
        d.verify(f"all restarted with new addresses after {signal_number.name}")
    for c in d.containers:
        c.stop(signal.SIGKILL)
        c.lose_volume()
        c.start()
        d.verify(f"{c.spec.hostname} has lost its volume")
    return d


def scale_up(d: Deployment, replicas: int) -> None:
    """A StatefulSet creates the new pods, and then replaces the old ones from the last to the first."""
    members, old = specs.from_chart(replicas, d.containers[0].spec), d.containers[:]
    for spec in members[len(old) :]:
        d.containers.append(d.create(spec))
        d.containers[-1].start()
    d.verify(f"scaled to {replicas}")
    for c, spec in reversed(list(zip(old, members))):
        c.stop()
        c.env |= spec.env
        c.start()
        wait_for(f"{c.spec.hostname} is ready", lambda: passes(c, "readiness"))
    d.verify("a rolling update")


def run_tests(args: argparse.Namespace, work: pathlib.Path) -> None:
    image, network = Image(args.image, work / "root"), Network(work)
    if args.program:
        shutil.copy(args.program, image.root / "usr/bin/shoal")
    if "one" in args.tests:
        test_one(image, network, work)
    if "compose" in args.tests:
        test_three(image, network, work / "compose", specs.from_compose("three-nodes.yaml"), args.orders).stop()
    if "chart" in args.tests:
        d = test_three(image, network, work / "chart", specs.from_chart(3), args.orders)
        scale_up(d, 4)
        d.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("image", type=pathlib.Path, help="an archive from release.sh or 'docker save'")
    parser.add_argument("tests", nargs="+", choices=["one", "compose", "chart"])
    parser.add_argument("--orders", type=int, choices=range(1, 7), default=6, help="the number of start orders")
    parser.add_argument("--program", type=pathlib.Path, help="replace the image's program with this build")
    parser.add_argument("--work", type=pathlib.Path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.work:
        try:
            run_tests(args, args.work)
        except BaseException:
            for log in sorted(args.work.glob("*/*/log")):
                print(f"--- the end of {log.parent.name}:", *log.read_text().splitlines()[-30:], sep="\n")
            raise
        return
    # The tests run in namespaces whose end also removes every container and mount.
    unshare = "unshare --mount --net --pid --mount-proc --kill-child".split()
    with tempfile.TemporaryDirectory(prefix="shoal-containers.") as work:
        sys.exit(subprocess.call([*unshare, sys.executable, "-B", *sys.argv, "--work", work]))


if __name__ == "__main__":
    main()
