"""Tests the container image, the Compose files and the Helm chart without a container engine. See README.md."""

import argparse
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

import gateways
import releases
import specs
from cluster import Cluster
from deployment import Deployment, curl
from engine import Image, Network, Spec, run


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


def run_tests(args: argparse.Namespace, work: pathlib.Path) -> None:
    image, network = Image(args.image, work / "root"), Network(work)
    if args.program:
        shutil.copy(args.program, image.root / "usr/bin/shoal")
    if "one" in args.tests:
        test_one(image, network, work)
    if "compose" in args.tests:
        test_three(image, network, work / "compose", specs.from_compose("three-nodes.yaml"), args.orders).stop()
    if "chart" in args.tests:
        test_three(image, network, work / "chart", specs.from_chart(), args.orders).stop()
    if "gateways" in args.tests:
        gateways.test_compose(image, network, work / "compose-gateways")
        gateways.test_chart(image, network, work / "chart-gateways")
    if "scale" in args.tests:
        with Cluster({"shoal:new": image}, network, work / "scale") as cluster:
            releases.test_scale(cluster)
    if "upgrade" in args.tests:
        images = {"shoal:new": image, "shoal:old": Image(args.old_image, work / "old-root")}
        with Cluster(images, network, work / "upgrade") as cluster:
            releases.test_upgrade(cluster, args.old_chart)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("image", type=pathlib.Path, help="an archive from release.sh or 'docker save'")
    parser.add_argument("tests", nargs="+", choices=["one", "compose", "chart", "gateways", "scale", "upgrade"])
    parser.add_argument("--orders", type=int, choices=range(1, 7), default=6, help="the number of start orders")
    parser.add_argument("--program", type=pathlib.Path, help="replace the image's program with this build")
    parser.add_argument("--old-image", type=pathlib.Path, help="the image of the last release")
    parser.add_argument("--old-chart", type=pathlib.Path, help="the chart of the last release")
    parser.add_argument("--work", type=pathlib.Path, help=argparse.SUPPRESS)
    args = parser.parse_args()
    if "upgrade" in args.tests and not (args.old_image and args.old_chart):
        parser.error("upgrade needs --old-image and --old-chart")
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
