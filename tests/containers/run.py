"""Tests the pods of the Helm chart, and the image of another architecture, without a container engine. See README.md."""

import argparse
import itertools
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

import gateways
import specs
from deployment import Deployment
from engine import Image, Network


def test_one(image: Image, network: Network, folder: pathlib.Path) -> None:
    d = Deployment(image, network, folder, [specs.from_image(image)])
    for what in ["an empty volume", "a restart"]:
        d.start()
        d.verify(what)
        d.stop()


def test_chart(image: Image, network: Network, folder: pathlib.Path, orders: int) -> None:
    d, members = None, specs.from_chart()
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
    d.stop()


def run_tests(args: argparse.Namespace, work: pathlib.Path) -> None:
    image, network = Image(args.image, work / "root"), Network(work)
    if args.program:
        shutil.copy(args.program, image.root / "usr/bin/shoal")
    if "one" in args.tests:
        test_one(image, network, work / f"one-{image.architecture}")
    if "chart" in args.tests:
        test_chart(image, network, work / "chart", args.orders)
    if "gateways" in args.tests:
        gateways.test_chart(image, network, work / "gateways")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("image", type=pathlib.Path, help="an archive from release.sh or 'docker save'")
    parser.add_argument("tests", nargs="+", choices=["one", "chart", "gateways"])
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
